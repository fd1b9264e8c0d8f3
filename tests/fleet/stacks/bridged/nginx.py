"""nginx in a container, Debian's Compose, versions from a registry, and an application that takes eight seconds to start."""

from harness.faults import project

DEBIAN = project.DEBIAN
visit, write, read, restart = project.visit, project.write, project.read, project.restart


def set_up(site):
    project.set_up(site, f"""
        proxy:
          image: nginx
          restart: unless-stopped
          command: nginx -e stderr -g "daemon off;"
          depends_on: [app]
          ports:
            - 443:443
          volumes:
            - ./nginx.conf:/etc/nginx/nginx.conf:ro
            - {site.certificate}:/etc/nginx/site.pem:ro
        app:
          image: {project.REGISTRY}/{site.name}:0
          restart: unless-stopped
          env_file: .env
          depends_on: [store]""", warm_up=8)
    site.put(f"{site.folder}/nginx.conf", f"""
        pid /tmp/nginx.pid;
        error_log stderr;
        events {{}}
        http {{
            access_log /dev/stdout;
            {' '.join(f'{kind}_temp_path /tmp;' for kind in ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'])}
            server {{
                listen 443 ssl;
                server_name {site.domain};
                ssl_certificate site.pem;
                ssl_certificate_key site.pem;
                location / {{
                    proxy_pass http://app:{site.port};
                }}
            }}
        }}""")
    site.run(f"{site.image_of('nginx')} | docker import - nginx")
    project.add_registry(site)
    site.deploy()


def deploy(site, version):
    return f"""{project.publish(site, version)}; cd {site.folder}
        sed -i 's|/{site.name}:.*|/{site.name}:{version}|' compose.yaml; docker compose up -d"""
