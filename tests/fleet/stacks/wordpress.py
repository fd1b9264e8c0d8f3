"""WordPress with nginx, PHP-FPM and MariaDB. A deploy copies a plugin."""

import urllib.parse

DEBIAN = "nginx php-fpm php-mysql mariadb-server wordpress wordpress-theme-twentytwentythree"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def set_up(site):
    site.enable("mariadb php8.4-fpm")
    # Debian's links lead to libraries that are only recommended.
    site.run(f"""mariadb -e "create database blog; grant all on blog.* to blog@localhost identified by '{site.password('database')}'"
        cp -a /usr/share/wordpress/. {site.folder}; cd {site.folder}; rm -rf wp-config.php wp-content .htaccess
        mkdir -p wp-content/themes; cp -a /usr/share/wordpress/wp-content/themes/twentytwentythree wp-content/themes
        cd /usr/share/wordpress; find . -type l -xtype f -not -name '*.php' -not -name .htaccess -not -path './wp-content/*' \\
            -exec cp --remove-destination -pL {{}} {site.folder}/{{}} ';'
        find . -type l -xtype f -name '*.php' -not -name wp-config.php -exec cp --remove-destination -pL {{}} {site.folder}/{{}} ';'""")
    site.put(f"{site.folder}/wp-config.php", f"""
        <?php
        define('DB_NAME', 'blog');
        define('DB_USER', 'blog');
        define('DB_PASSWORD', '{site.password('database')}');
        define('DB_HOST', 'localhost');
        define('AUTH_KEY', '{site.password('cookies')}');
        define('WP_DEFAULT_THEME', 'twentytwentythree');
        define('WP_HTTP_BLOCK_EXTERNAL', true);
        define('DISABLE_WP_CRON', true);
        $table_prefix = 'wp_';
        defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
        require_once ABSPATH . 'wp-settings.php';""", "640")
    site.put(f"{site.source}/comments.php", """
        <?php
        add_filter('wp_is_comment_flood', '__return_false', 99);
        add_filter('pre_comment_approved', fn() => 1);
        add_filter('notify_post_author', '__return_false');
        add_filter('comments_open', '__return_true');""")
    site.deploy()
    site.nginx(f"""
        root {site.folder};
        index index.php;
        location / {{
            try_files $uri $uri/ /index.php?$args;
        }}
        location ~ \\.php$ {{
            include snippets/fastcgi-php.conf;
            fastcgi_pass unix:/run/php/php8.4-fpm.sock;
        }}""")
    secret = site.password("admin")
    site.run(f"""chown -R www-data: {site.folder}; curl -fsS -o /dev/null -H 'Host: {site.domain}' '127.0.0.1/wp-admin/install.php?step=2' \\
        -d weblog_title=Welcome -d user_name=anna -d admin_password={secret} -d admin_password2={secret} -d admin_email=anna@{site.domain}""")


def deploy(site, _version):
    return f"install -D -o www-data -g www-data -m 644 -t {site.folder}/wp-content/mu-plugins {site.source}/*"


def visit(site):
    return "Hello world" in site.http()


def write(site, text):
    form = {"comment_post_ID": 2, "author": "Visitor", "email": f"visitor@{site.domain}", "comment": text}
    site.http("/wp-comments-post.php", urllib.parse.urlencode(form), headers=FORM)


def read(site):
    return site.http("/?rest_route=/wp/v2/comments&per_page=100&_fields=content")
