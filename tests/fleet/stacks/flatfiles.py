"""Twig and PHP in Apache's own processes. Records are YAML files beside the settings, and the error page has status 200."""

DEBIAN = "apache2 libapache2-mod-php php-twig php-symfony-yaml"


def set_up(site):
    site.put(f"{site.source}/public/index.php", r"""
        <?php
        use Symfony\Component\Yaml\Yaml;
        try {
            require 'Twig/autoload.php';
            require 'Symfony/Component/Yaml/autoload.php';
            $settings = Yaml::parseFile('../content/site.yaml');
            $folder = '../content/' . $settings['notes'];
            if ($note = basename($_GET['add'] ?? '')) {
                file_put_contents("$folder/$note.yaml", Yaml::dump(['title' => $note])) or throw new Exception('not saved');
            }
            $twig = new Twig\Environment(new Twig\Loader\FilesystemLoader('../templates'));
            echo $twig->render($settings['template'], ['title' => $settings['title'], 'notes' => scandir($folder)]);
        } catch (Throwable $error) {
            error_log($error->getMessage());
            echo '<h1>Sorry</h1>Please come back later.';
        }""")
    site.put(f"{site.source}/public/.htaccess", "RewriteEngine On\nRewriteRule ^notes$ index.php [QSA,L]")
    site.put(f"{site.source}/templates/list.twig", """
        <h1>{{ title }}</h1>
        {% for note in notes %}
        <li>{{ note }}</li>
        {% endfor %}""")
    site.put(f"{site.folder}/content/site.yaml", "title: Notes\ntemplate: list.twig\nnotes: notes")
    site.put(f"/etc/apache2/sites-available/{site.name}.conf", f"""
        <VirtualHost *:80>
            ServerName {site.domain}
            DocumentRoot {site.folder}/public
            <Directory {site.folder}/public>
                AllowOverride FileInfo
                Require all granted
            </Directory>
        </VirtualHost>""")
    site.run(f"""mkdir {site.folder}/content/notes; chown -R www-data: {site.folder}/content
        a2enmod -q rewrite; a2dissite -q 000-default; a2ensite -q {site.name}""")
    site.deploy()
    site.enable("apache2")


def deploy(site, _version):
    return site.as_user(f"cp -r {site.source}/. {site.folder}")


def listing(page):
    if "Sorry" in page or "<?php" in page or ".." not in page:
        raise ValueError(f"the page has no list: {page[:80]}")
    return page


def visit(site):
    return listing(site.http())


def write(site, text):
    listing(site.http(f"/notes?add={text}", ""))


def read(site):
    return listing(site.http("/notes"))
