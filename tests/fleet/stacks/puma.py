"""Two instances of Sinatra in Puma, behind HAProxy with TLS. Memcached has its own host. A deploy installs a package."""

DEBIAN = "haproxy puma ruby-sinatra ruby-dalli memcached"
HOSTS = ["web-1", "cache-1"]


def set_up(site):
    cache = site.hosts[1]
    site.run(f"sed -i 's/^-l 127.0.0.1/-l {cache.address}/; /^-l ::1/d' /etc/memcached.conf", cache)
    site.enable("memcached", cache)
    site.put(f"/etc/{site.name}/settings.yml", f"""
        cache: cache-1:11211
        uploads: /var/lib/{site.name}
        payment_token: {site.password('payment')}""", "640", f"root:{site.user}")
    site.put(f"{site.source}/config.ru", "require './app'\nrun Sinatra::Application")
    site.put(f"{site.source}/app.rb", f"""
        require 'dalli'
        require 'sinatra'
        require 'yaml'
        SETTINGS = YAML.load_file('/etc/{site.name}/settings.yml')
        CACHE = Dalli::Client.new(SETTINGS.fetch('cache'))
        get('/health') {{ 'ok' }}
        get('/') {{ "Welcome, visitor #{{CACHE.incr('visitors', 1, 0, 1)}}" }}
        get('/orders') {{ Dir.children(SETTINGS.fetch('uploads')).join(' ') }}
        put('/orders/:name') do |name|
          File.write(File.join(SETTINGS.fetch('uploads'), name), request.body.read)
          201
        end""")
    site.unit(f"{site.name}@", f"""
        Type=notify
        User={site.user}
        WorkingDirectory=/usr/share/{site.name}
        StateDirectory={site.name}
        Environment=RACK_ENV=production
        ExecStart=/usr/bin/puma --bind tcp://127.0.0.1:%i
        Restart=on-failure""")
    site.deploy()
    site.enable(f"{site.name}@{site.port} {site.name}@{site.port + 1}")
    site.run(f"""{site.new_certificate()}
cat >>/etc/haproxy/haproxy.cfg <<END
frontend web
    bind :80
    bind :443 ssl crt {site.certificate}
    default_backend {site.name}
backend {site.name}
    balance roundrobin
    option httpchk GET /health
    server first 127.0.0.1:{site.port} check
    server second 127.0.0.1:{site.port + 1} check
END""")
    site.enable("haproxy")


def deploy(site, version):
    return f"""cd $(mktemp -d); chmod 755 .; mkdir -p DEBIAN usr/share; cp -r {site.source} usr/share
        printf 'Package: {site.name}\\nVersion: {version}\\nArchitecture: all\\nMaintainer: Dev\\nDescription: Orders\\n' >DEBIAN/control
        dpkg-deb --build . /var/cache/apt/archives/{site.name}_{version}_all.deb; dpkg -i /var/cache/apt/archives/{site.name}_{version}_all.deb
        for port in {site.port} {site.port + 1}; do systemctl try-restart {site.name}@$port; done"""


def visit(site):
    return site.http(tls=True).strip()


def write(site, text):
    site.http(f"/orders/{text}", text, "PUT", headers={"Content-Type": "text/plain"})


def read(site):
    return site.http("/orders")
