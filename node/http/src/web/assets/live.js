// Local times, copy buttons and live updates. The pages can be read without this script.

import { proveKey } from './sign.js';

const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const clock = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' };
const formats = {
  second: new Intl.DateTimeFormat('en', { ...clock, second: '2-digit' }),
  day: new Intl.DateTimeFormat('en', { ...clock, month: 'short', day: 'numeric' }),
};

function enhance(root) {
  for (const time of all('time[data-as]', root)) {
    time.textContent = formats[time.dataset.as].format(new Date(time.dateTime)).replace(',', '');
  }
  for (const zone of all('[data-zone]', root)) zone.textContent = formats.day.resolvedOptions().timeZone;
  for (const text of navigator.clipboard ? all('pre.copy', root) : []) {
    const button = Object.assign(document.createElement('button'), { className: 'quiet copier', textContent: 'Copy' });
    button.onclick = async () => {
      await navigator.clipboard.writeText(text.innerText);
      button.textContent = 'Copied';
    };
    text.after(button);
  }
}

// Replaces one part of the page. Open details, typed text, messages and the focus are kept.
function replace(html) {
  const fresh = new DOMParser().parseFromString(html, 'text/html').querySelector('[id]');
  const old = document.getElementById(fresh.id);
  if (!old) return location.reload();
  if (fresh.id === 'state') {
    document.title = fresh.dataset.title;
    document.querySelector('[rel=icon]').href = fresh.dataset.icon;
  }
  enhance(fresh);
  const focused = old.contains(document.activeElement) && document.activeElement;
  for (const kept of all('details[id]', old)) {
    const twin = fresh.querySelector(`#${CSS.escape(kept.id)}`);
    if (twin?.matches('.fresh')) {
      // Its content is live. The summary stays, because it may have the focus.
      const [summary, ...content] = twin.children;
      kept.firstElementChild.replaceChildren(...summary.childNodes);
      kept.replaceChildren(kept.firstElementChild, ...content);
    }
    twin?.replaceWith(kept);
  }
  old.replaceWith(fresh);
  // The focus never moves to another button, because that could approve a step by accident.
  const same = focused.isConnected ? focused : all('a', fresh).find(link => link.href === focused.href);
  same?.focus({ preventScroll: true });
}

// The host sends all parts on each connection, so no update is lost. A hidden tab disconnects.
const status = document.querySelector('[data-link]');
let events;
function connect() {
  events?.close();
  if (document.hidden) return;
  events = new EventSource(location.pathname + location.search);
  events.onmessage = event => replace(event.data);
  events.onopen = () => Object.assign(status, { textContent: 'Live.', className: '' });
  events.onerror = () => {
    if (!status.className) status.textContent = `Disconnected since ${formats.second.format(new Date())}. Reconnecting…`;
    status.className = 'lost';
    Object.assign(document.getElementById('state'), { textContent: 'Disconnected', className: 'state person' });
    if (events.readyState === EventSource.CLOSED) setTimeout(() => proveKey().then(connect, connect), 3000);
  };
}

enhance(document);
if (status) {
  connect();
  document.addEventListener('visibilitychange', connect);
  addEventListener('pagehide', () => events?.close());
}
