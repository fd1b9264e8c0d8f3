"""Pages of JSP in Tomcat, behind Apache. A deploy copies them into `webapps`."""

DEBIAN = "apache2 tomcat10"
ROOT = "/var/lib/tomcat10/webapps/ROOT"


def set_up(site):
    site.put(f"{site.source}/index.jsp", '<%@ page session="false" %>\n<h1>Welcome to <%= application.getInitParameter("title").trim() %></h1>')
    site.put(f"{site.source}/orders.jsp", """
        <%@ page session="false" import="java.nio.file.*" %>
        <%
        Path file = Path.of(application.getInitParameter("orders"));
        byte[] order = request.getInputStream().readAllBytes();
        Files.write(file, order, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        out.print(Files.readString(file));
        %>""")
    site.put("/etc/tomcat10/Catalina/localhost/ROOT.xml", f"""
        <Context>
          <Parameter name="title" value="{site.name}"/>
          <Parameter name="orders" value="/var/lib/{site.name}/orders"/>
          <Parameter name="mailPassword" value="{site.password('mail')}"/>
        </Context>""", "640", "root:tomcat")
    site.put("/etc/systemd/system/tomcat10.service.d/data.conf", f"[Service]\nStateDirectory={site.name}")
    site.put(f"/etc/apache2/sites-available/{site.name}.conf", f"""
        <VirtualHost *:80>
            ServerName {site.domain}
            ProxyPreserveHost On
            ProxyPass / http://127.0.0.1:{site.port}/ retry=1
            ProxyPassReverse / http://127.0.0.1:{site.port}/
            ErrorLog ${{APACHE_LOG_DIR}}/{site.name}-error.log
            CustomLog ${{APACHE_LOG_DIR}}/{site.name}-access.log combined
        </VirtualHost>""")
    site.run(f"""rm -rf {ROOT}; sed -i 's/port="8080"/port="{site.port}"/' /etc/tomcat10/server.xml
        echo 'JAVA_OPTS="-Djava.awt.headless=true -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"' >>/etc/default/tomcat10
        a2enmod -q proxy_http; a2dissite -q 000-default; a2ensite -q {site.name}""")
    site.deploy()
    site.enable("tomcat10 apache2")


def deploy(site, _version):
    return f"install -D -m 644 -t {ROOT} {site.source}/*; systemctl try-restart tomcat10"


def visit(site):
    return site.http().strip()


def write(site, text):
    site.http("/orders.jsp", f"{text}\n")


def read(site):
    return site.http("/orders.jsp")
