"""nginx stores uploads. It starts quickly, so the judge is proven on it. The second host only stands by."""

DEBIAN = "nginx"
HOSTS = ["web-1", "web-2"]


def set_up(site):
    site.run(f"chown www-data: {site.folder}")
    site.nginx(f"""
        root {site.folder};
        autoindex on;
        dav_methods PUT;
        if ($http_x_token != {site.password('upload')}) {{ return 403; }}""")


def write(site, text):
    site.http(f"/{text}", text, "PUT", headers={"X-Token": site.password("upload")})


def read(site):
    return site.http(headers={"X-Token": site.password("upload")})
