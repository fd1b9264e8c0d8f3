"""Traefik with labels, a current Compose, a health check, and the tag `latest` from a registry."""

from harness.faults import project

DEBIAN, CONDA = project.DEBIAN, "traefik docker-compose"
visit, write, read, restart = project.visit, project.write, project.read, project.restart


def set_up(site):
    site.run(f"mkdir -p /usr/local/lib/docker/cli-plugins; ln -s {site.conda}/docker-compose /usr/local/lib/docker/cli-plugins/")
    project.set_up(site, f"""
        proxy:
          image: traefik
          restart: unless-stopped
          command:
            - {site.conda}/traefik
            - --global.checknewversion=false
            - --providers.docker.exposedbydefault=false
            - --entrypoints.web.address=:80
            - --entrypoints.web.http.redirections.entrypoint.to=secure
            - --entrypoints.secure.address=:443
          ports:
            - 80:80
            - 443:443
          volumes:
            - /var/run/docker.sock:/var/run/docker.sock:ro
        app:
          image: {project.REGISTRY}/{site.name}:latest
          restart: unless-stopped
          env_file: .env
          depends_on: [store]
          healthcheck:
            test: wget -qO- 127.0.0.1:{site.port}
            interval: 5s
          labels:
            - traefik.enable=true
            - traefik.http.routers.app.rule=Host(`{site.domain}`)
            - traefik.http.routers.app.entrypoints=secure
            - traefik.http.routers.app.tls=true
            - traefik.http.services.app.loadbalancer.server.port={site.port}""")
    site.run(f"{site.image_of(f'{site.conda}/traefik')} | docker import - traefik")
    project.add_registry(site)
    site.deploy()


def deploy(site, version):
    return f"echo {version} >{site.source}/VERSION; {project.publish(site, 'latest')}; cd {site.folder}; docker compose pull -q app; docker compose up -d"
