"""nginx, Webdis and Redis in containers of Docker Compose. A deploy builds an image."""

import json

DEBIAN = "docker.io docker-cli docker-compose iptables busybox-static nginx webdis redis-server"


def set_up(site):
    # The kernel of the test machine may lack the modules for Docker's NAT.
    site.put("/etc/docker/daemon.json", '{\n  "bridge": "none",\n  "iptables": false,\n  "ip-forward": false,\n  "log-driver": "json-file"\n}')
    site.enable("docker")
    for name, program in [("nginx", "nginx"), ("webdis", "webdis"), ("redis", "redis-server")]:
        site.run(f"{site.image_of(program)} | docker import - {name}")
    site.put(f"{site.source}/Dockerfile", "FROM nginx\nCOPY nginx.conf /etc/nginx/\nCOPY index.html /srv/")
    site.put(f"{site.source}/index.html", "<h1>Welcome</h1>")
    site.put(f"{site.source}/nginx.conf", f"""
        daemon off;
        pid /tmp/nginx.pid;
        error_log stderr;
        events {{}}
        http {{
            access_log /dev/stdout;
            {' '.join(f'{kind}_temp_path /tmp;' for kind in ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'])}
            server {{
                listen 80;
                root /srv;
                location /api/ {{
                    proxy_pass http://127.0.0.1:{site.port}/;
                }}
            }}
        }}""")
    settings = {"redis_host": "127.0.0.1", "redis_auth": site.password("redis"), "http_host": "127.0.0.1", "http_port": site.port,
                "threads": 1, "logfile": "/dev/stderr", "verbosity": 1}
    site.put(f"{site.folder}/webdis.json", json.dumps(settings, indent=2))
    site.put(f"{site.folder}/.env", f"VERSION=0\nREDIS_PASSWORD={site.password('redis')}", "600")
    site.put(f"{site.folder}/compose.yaml", """
        services:
          web:
            image: web:${VERSION}
            command: nginx -e stderr
            network_mode: host
            restart: unless-stopped
            depends_on: [api]
          api:
            image: webdis
            command: webdis /etc/webdis.json
            network_mode: host
            restart: unless-stopped
            volumes:
              - ./webdis.json:/etc/webdis.json:ro
            depends_on: [store]
          store:
            image: redis
            command: redis-server --dir /data --appendonly yes --requirepass ${REDIS_PASSWORD}
            network_mode: host
            restart: unless-stopped
            volumes:
              - ./data:/data""")
    site.deploy()


def deploy(site, version):
    return f"""docker build -q --network none -t web:{version} {site.source}; cd {site.folder}
        sed -i s/^VERSION=.*/VERSION={version}/ .env; docker compose up -d --pull never"""


def restart(site):
    return f"cd {site.folder}; docker compose up -d --pull never --force-recreate"


def visit(site):
    return site.http().strip()


def write(site, text):
    if not isinstance(answer := json.loads(site.http(f"/api/RPUSH/orders/{text}"))["RPUSH"], int):
        raise TypeError(answer)


def read(site):
    return " ".join(json.loads(site.http("/api/LRANGE/orders/0/-1"))["LRANGE"])
