"""A server of Node.js behind nginx, with one lock and one connection to Redis. It has bugs that a restart cures."""

DEBIAN = "monit nginx redis-server nodejs sqlite3 docker.io docker-cli busybox-static"
BACKEND = "redis-server.service"
BUGS = ["deadlock", "poison", "leak", "exit"]
JOBS = ["report", "migration", "export", "partner", "query", "backoff", "append", "convert", "poll"]
HAS_VALUABLES = True


def set_up(site):
    site.put(f"{site.folder}/app.js", r"""
        const fs = require('fs'), net = require('net'), { once } = require('events'), { setTimeout: pause } = require('timers/promises');
        const store = net.connect(6379, '127.0.0.1'), leaked = [], orders = [];
        let turn = Promise.resolve(), prices = { tea: { euros: 3 } };
        const locked = (work) => { const result = turn.then(work); turn = result.catch(() => {}); return result; };
        async function count(key) {
          if (!store.writable) throw new Error('Connection is closed.');
          store.write(`INCR ${key}\r\n`);
          return parseInt(String(await once(store, 'data')).slice(1));
        }
        const repeat = (step, millis) => (query) => locked(async () => {
          const end = Date.now() + 1000 * query.get('seconds'), out = fs.openSync(`${process.env.STATE_DIRECTORY}/export`, 'w');
          while (Date.now() < end) { await step(out); await pause(millis); }
          fs.closeSync(out);
        });
        const routes = {
          '/': async () => {
            const text = await locked(async () => { fs.readFileSync('/etc/passwd'); return `Welcome, visitor ${await count('visitors')}. Tea costs ${prices.tea.euros}.`; });
            const [rates] = process.env.PROVIDER ? await once(require('http').get(process.env.PROVIDER), 'response') : [];
            if (rates && rates.resume().statusCode !== 200) throw new Error(`no rates: ${rates.statusCode}`);
            return text;
          },
          '/orders': async (_, request) => {
            const order = await require('stream/consumers').text(request);
            return locked(async () => { fs.readFileSync('/etc/passwd'); await count('orders'); orders.push(order); return orders.join(' '); });
          },
          '/upload': (_, request) => require('stream/promises').pipeline(request, fs.createWriteStream(`${process.env.STATE_DIRECTORY}/upload`)),
          '/admin/deadlock': () => locked(() => locked(() => {})),
          '/admin/poison': () => { prices = {}; },
          '/admin/leak': () => { for (;;) leaked.push(fs.openSync('/dev/null')); },
          '/admin/exit': () => process.exit(0),
          '/admin/report': repeat(() => require('crypto').pbkdf2Sync('a', 'b', 20000, 32, 'sha256'), 50),
          '/admin/migration': repeat(() => count('rows'), 2000),
          '/admin/export': repeat((out) => fs.writeSync(out, 'row'), 2000),
          '/admin/partner': (query) => locked(async () => { const partner = net.connect(query.get('port'), '127.0.0.1'); partner.write('charge\n'); await once(partner, 'data'); }),
          '/admin/query': () => locked(async () => { const database = net.connect('/run/partner.sock'); database.write('alter\n'); await once(database, 'data'); }),
          '/admin/backoff': (query) => locked(() => pause(1000 * query.get('seconds'))),
          '/admin/append': repeat(() => fs.appendFileSync(`${process.env.STATE_DIRECTORY}/rows`, 'row'), 2000),
          '/admin/poll': repeat(() => once(net.connect(6379, '127.0.0.1').end('PING\r\n'), 'data'), 2000),
          '/admin/convert': (query) => require('child_process').execFileSync('sleep', [query.get('seconds')]),
        };
        const server = require('http').createServer({ requestTimeout: 0 }, async (request, response) => {
          const url = new URL(request.url, 'http://localhost');
          try { response.end(String(await routes[url.pathname](url.searchParams, request))); } catch (error) { console.error(error); response.writeHead(500).end(); }
        });
        store.on('connect', () => server.listen(process.argv[2], '127.0.0.1'));""")
    site.enable_backend()
    site.unit(site.name, f"""
        User={site.user}
        WorkingDirectory={site.folder}
        StateDirectory={site.name}
        LimitNOFILE=256
        ExecStart=/usr/bin/node app.js {site.port}
        Restart=on-failure
        RestartSec=1""")
    site.enable(site.name)
    site.nginx(f"location / {{\n    proxy_pass http://127.0.0.1:{site.port};\n}}")


def visit(site):
    return site.http().startswith("Welcome")
