"""lighttpd shares a folder through WebDAV, behind HAProxy."""

import base64

DEBIAN = "haproxy lighttpd lighttpd-mod-webdav"


def set_up(site):
    site.put("/etc/lighttpd/users", f"anna:{site.password('anna')}", "640", "root:www-data")
    site.put(f"/etc/lighttpd/conf-available/50-{site.name}.conf", f"""
        server.modules += ("mod_auth", "mod_authn_file", "mod_webdav", "mod_accesslog")
        accesslog.filename = "/var/log/lighttpd/access.log"
        alias.url = ("/files" => "{site.folder}/files")
        $HTTP["url"] =~ "^/files" {{
            webdav.activate = "enable"
            auth.backend = "plain"
            auth.backend.plain.userfile = "/etc/lighttpd/users"
            auth.require = ("" => ("method" => "basic", "realm" => "Files", "require" => "valid-user"))
        }}""")
    site.put("/var/www/html/index.html", "<title>Team files</title><p>Welcome to the shared files.</p>")
    site.run(f"""install -d -o www-data -g www-data {site.folder}/files; chmod 755 {site.folder}/..
        cd /etc/lighttpd; ln -s ../conf-available/50-{site.name}.conf conf-enabled
        sed -i 's/^server.port.*/server.port = {site.port}/; /use-ipv6/d' lighttpd.conf
        cat >>/etc/haproxy/haproxy.cfg <<END

        frontend web
            bind :80
            default_backend files

        backend files
            server lighttpd 127.0.0.1:{site.port} check\nEND""")
    site.put("/etc/systemd/system/lighttpd.service.d/files.conf", f"[Service]\nProtectHome=no\nReadWritePaths={site.folder}/files")
    site.enable("lighttpd haproxy")


def login(site):
    return {"Authorization": "Basic " + base64.b64encode(f"anna:{site.password('anna')}".encode()).decode()}


def visit(site):
    return "Welcome" in site.http()


def write(site, text):
    site.http(f"/files/{text}.txt", text, "PUT", headers=login(site))


def read(site):
    return site.http("/files/", method="PROPFIND", headers=login(site) | {"Depth": "1"})
