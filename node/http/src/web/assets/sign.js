// Signs actions with an Ed25519 key. The browser stores the key, and no script can export it.

const hex = buffer => [...new Uint8Array(buffer)].map(byte => byte.toString(16).padStart(2, '0')).join('');
const bytes = text => Uint8Array.from(text.match(/../g), pair => parseInt(pair, 16));
const publicKey = async keys => hex(await crypto.subtle.exportKey('raw', keys.publicKey));

const result = request => new Promise((resolve, reject) => {
  request.onsuccess = () => resolve(request.result);
  request.onerror = () => reject(request.error);
});

async function keyStore(use) {
  const opening = indexedDB.open('hearten');
  opening.onupgradeneeded = () => opening.result.createObjectStore('keys');
  const database = await result(opening);
  return result(use(database.transaction('keys', 'readwrite').objectStore('keys')));
}

async function ownKeys() {
  const keys = await keyStore(store => store.get('own'));
  if (!keys) throw new Error('this browser is not signed in: ask an operator to run `hearten operator invite NAME`');
  return keys;
}

// The address for phones answers with a challenge until the browser has proven that it has its key.
async function fetchWithProof(url, request) {
  const response = await fetch(url, request);
  const challenge = response.headers.get('hearten-challenge');
  if (!challenge) return response;
  const keys = await ownKeys();
  const text = new TextEncoder().encode(`hearten: read pages ${challenge}`);
  const proof = [parseInt(challenge, 10), await publicKey(keys), hex(await crypto.subtle.sign('Ed25519', keys.privateKey, text))];
  document.cookie = `__Host-hearten${location.port}=${proof.join('.')}; Path=/; Secure; SameSite=Lax; Max-Age=43200`;
  return fetch(url, request);
}

async function post(path, fields) {
  const request = { method: 'POST', body: new URLSearchParams(fields) };
  const response = await fetchWithProof(`${location.origin}/actions/${path}`, request).catch(() => {
    throw new Error('this host does not answer: check on another host whether the action took effect');
  });
  const answer = await response.json();
  if (!response.ok) throw new Error(answer.error);
  return answer;
}

// The fragment of the link has the code, so it appears in no log of a server. The addresses at which this browser
// has signed in with the same invitation follow.
const [code, ...earlier] = location.hash.slice(1).split(',');

async function signIn(form) {
  const keys = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify']);
  const done = [...earlier, location.origin].join(',');
  const { name, next, left } = await post('sign-in', { code, done, key: await publicKey(keys) });
  await keyStore(store => store.put(keys, 'own'));
  form.querySelector('button').remove();
  if (next) {
    location.replace(`${next},${done}`);
    return { said: 'Signing in at the next address…' };
  }
  const places = earlier.length ? `, here and at ${earlier.join(' and ')}` : '';
  const missed = left.length ? ` These addresses are down, and need another invitation: ${left.join(', ')}` : '';
  return { said: `You are signed in as ${earlier.length ? name.replace(/\.\d$/, '') : name}${places}.${missed}` };
}

async function act(form) {
  const keys = await ownKeys();
  const { order, sign } = await post('prepare', new FormData(form));
  const signature = hex(await crypto.subtle.sign('Ed25519', keys.privateKey, bytes(sign)));
  const answer = await post('submit', { do: form.elements.do.value, order, signature, key: await publicKey(keys) });
  if (answer.id) location.assign(`/incidents/${answer.id}`);
  if (!answer.said) form.reset();
  return { said: 'Done.', ...answer };
}

document.addEventListener('submit', async event => {
  const form = event.target;
  if (form.method !== 'post') return;
  event.preventDefault();
  const [button, output] = ['button', 'output'].map(tag => form.querySelector(tag));
  button.disabled = true;
  form.querySelector('.answer')?.remove();
  output.className = '';
  output.textContent = 'Signing…';
  try {
    if (!isSecureContext) throw new Error('actions need HTTPS: see `hearten help web-interface`');
    const { said, text, failed } = await (form.elements.do.value === 'sign-in' ? signIn : act)(form);
    Object.assign(output, { textContent: said, className: failed ? 'failed' : '' });
    if (text) output.after(Object.assign(document.createElement('pre'), { className: 'answer', textContent: text }));
  } catch (error) {
    output.className = 'failed';
    output.textContent = `Error: ${error.message}`;
  }
  button.disabled = false;
});

// One tap signs in at all addresses.
if (location.pathname.endsWith('/sign-in') && earlier.length) document.querySelector('form').requestSubmit();

// A restart of the agent, or a new network, makes the proof invalid.
export const proveKey = () => fetchWithProof('/v1/jobs');

async function unlock(note) {
  try {
    const response = await proveKey();
    if (!response.ok) throw new Error((await response.json()).error);
    location.reload();
  } catch (error) {
    note.textContent = `Error: ${error.message}`;
  }
}
document.querySelectorAll('#locked').forEach(unlock);
