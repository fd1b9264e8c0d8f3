"""Express under pm2, behind nginx that serves a static first page. Redis has the data. A deploy pulls with Git."""

DEBIAN = "nginx redis-server"
NPM = "pm2 express redis"
# Otherwise, pm2 looks for a new version of itself.
OFFLINE = "PM2_DISCRETE_MODE=true PM2_DISABLE_VERSION_CHECK=true"


def pm2(site, command):
    return site.as_user(f"cd {site.folder}; {OFFLINE} pm2 {command}")


def set_up(site):
    site.run(f"""printf 'requirepass {site.password('redis')}\\nappendonly yes\\n' >>/etc/redis/redis.conf
        ln -s {site.node_modules} {site.folder}/node_modules""")
    site.put(f"{site.folder}/.env", f"PORT={site.port}\nREDIS_URL=redis://:{site.password('redis')}@127.0.0.1:6379", "600", f"{site.user}:")
    site.put(f"{site.source}/public/index.html", '<h1>Welcome</h1>\n<div id="app"></div>')
    site.put(f"{site.source}/server.js", """
        process.loadEnvFile('.env');
        const express = require('express');
        const store = require('redis').createClient({ url: process.env.REDIS_URL, disableOfflineQueue: true });
        store.on('error', (error) => console.error(error.message)).connect();
        const app = express();
        app.use(express.text({ type: () => true }));
        app.get('/api/orders', async (request, response) => response.json(await store.lRange('orders', 0, -1)));
        app.post('/api/orders', async (request, response) => response.json(await store.rPush('orders', request.body)));
        app.listen(process.env.PORT, '127.0.0.1');""")
    site.put(f"{site.source}/ecosystem.config.js", """
        module.exports = {
          apps: [{
            name: 'api',
            script: './server.js',
            env: { NODE_ENV: 'production' },
          }],
        };""")
    site.enable("redis-server")
    site.run(f"""{site.release_by_git('3.1.0')}; {pm2(site, 'start ecosystem.config.js; pm2 save; pm2 kill')}
        {OFFLINE} pm2 startup systemd -u {site.user} --hp /home/{site.user}""")
    site.put(f"/etc/systemd/system/pm2-{site.user}.service.d/offline.conf", f"[Service]\nEnvironment={OFFLINE}")
    site.enable(f"pm2-{site.user}")
    site.nginx(f"root {site.folder}/public;\nlocation /api/ {{\n    proxy_pass http://127.0.0.1:{site.port};\n}}", tls=True)


def deploy(site, version):
    return f"{site.release_by_git(version)}; {pm2(site, 'reload ecosystem.config.js')}"


def visit(site):
    return site.http(tls=True).strip()


def write(site, text):
    site.http("/api/orders", text)


def read(site):
    return site.http("/api/orders")
