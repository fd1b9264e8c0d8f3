"""The calendar server Radicale as the service of a lingering user, behind Caddy."""

import base64

DEBIAN = "caddy dbus-user-session"
PYPI = "radicale"
CARD = "BEGIN:VCARD\r\nVERSION:3.0\r\nUID:{0}\r\nFN:{0}\r\nN:{0}\r\nEND:VCARD\r\n"


def set_up(site):
    home, owner = f"/home/{site.user}", f"{site.user}:"
    site.put(f"{home}/.config/radicale/users", f"anna:{site.password('anna')}", "600", owner)
    site.put(f"{home}/.config/radicale/config", f"""
        [server]
        hosts = 127.0.0.1:{site.port}

        [auth]
        type = htpasswd
        htpasswd_filename = {home}/.config/radicale/users
        htpasswd_encryption = plain

        [storage]
        filesystem_folder = {site.folder}/collections

        [logging]
        level = warning""")
    site.put(f"{home}/.config/systemd/user/radicale.service", f"""
        [Unit]
        Description=Calendars and contacts

        [Service]
        ExecStart={site.venv}/bin/python -m radicale
        Restart=on-failure

        [Install]
        WantedBy=default.target""")
    site.put(f"{site.folder}/collections/collection-root/anna/contacts/.Radicale.props", '{"tag": "VADDRESSBOOK"}')
    site.put("/etc/caddy/Caddyfile", f"http://{site.domain} {{\n\tencode gzip\n\treverse_proxy 127.0.0.1:{site.port}\n}}")
    site.run(f"""chown -R {owner} {home} {site.folder}; systemd-run -q --wait loginctl enable-linger {site.user}; systemctl start user@$(id -u {site.user})
        {site.as_user('XDG_RUNTIME_DIR=/run/user/$(id -u) systemctl --user -q enable --now radicale')}""")
    site.enable("caddy")


def login(site):
    return {"Authorization": "Basic " + base64.b64encode(f"anna:{site.password('anna')}".encode()).decode()}


def visit(site):
    return "Radicale" in site.http("/.web/")


def write(site, text):
    site.http(f"/anna/contacts/{text}.vcf", CARD.format(text), "PUT", headers=login(site))


def read(site):
    return site.http("/anna/contacts/", headers=login(site))
