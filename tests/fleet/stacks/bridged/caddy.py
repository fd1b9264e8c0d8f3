"""Caddy in a container, Debian's Compose, and an override file. A deploy builds the image on the host."""

from harness.faults import project

DEBIAN = project.DEBIAN
visit, write, read, restart = project.visit, project.write, project.read, project.restart


def set_up(site):
    project.set_up(site, f"""
        proxy:
          image: caddy
          restart: unless-stopped
          command: caddy run --config /etc/caddy/Caddyfile
          environment:
            HOME: /tmp
          volumes:
            - ./Caddyfile:/etc/caddy/Caddyfile:ro
            - {site.certificate}:/etc/caddy/site.pem:ro
        app:
          build: {site.source}
          restart: unless-stopped
          environment:
            - PORT
            - WARM_UP
            - REDIS_HOST
            - REDIS_PASSWORD
          depends_on: [store]""")
    site.put(f"{site.folder}/compose.override.yaml", """
        services:
          proxy:
            ports:
              - 80:80
              - 443:443""")
    site.put(f"{site.folder}/Caddyfile", f"""
        {{
            default_sni {site.domain}
        }}

        {site.domain} {{
            tls /etc/caddy/site.pem /etc/caddy/site.pem
            reverse_proxy app:{site.port}
        }}""")
    site.run(f"{site.image_of('caddy')} | docker import - caddy")
    site.deploy()


def deploy(site, version):
    return f"echo {version} >{site.source}/VERSION; cd {site.folder}; docker compose up -d --build"
