"""Prometheus scrapes a Pushgateway, and sends an alert to Alertmanager."""

import json

DEBIAN = "prometheus prometheus-alertmanager prometheus-pushgateway"


def set_up(site):
    site.put("/etc/prometheus/prometheus.yml", f"""
        global:
          scrape_interval: 5s
          evaluation_interval: 5s
        alerting:
          alertmanagers:
            - static_configs:
                - targets: ['localhost:9093']
        rule_files:
          - {site.name}.rules.yml
        scrape_configs:
          - job_name: {site.name}
            honor_labels: true
            basic_auth:
              username: prometheus
              password: {site.password('scrape')}
            static_configs:
              - targets: ['localhost:{site.port}']""", "640", "root:prometheus")
    site.put(f"/etc/prometheus/{site.name}.rules.yml", """
        groups:
          - name: always
            rules:
              - alert: Watchdog
                expr: vector(1)""")
    site.put("/etc/prometheus/alertmanager.yml", "route:\n  receiver: no-one\n  group_wait: 30s\nreceivers:\n  - name: no-one")
    site.put("/etc/default/prometheus-alertmanager", 'ARGS="--cluster.listen-address="')
    site.put("/etc/default/prometheus-pushgateway", f'ARGS="--web.listen-address=:{site.port}"')
    site.enable("prometheus-alertmanager prometheus-pushgateway prometheus")


def visit_graph(site):
    """A sample of the last ten seconds must show that the scrape has worked."""
    return json.loads(site.http("/api/v1/query?query=max_over_time(up[10s])==1", port=9090))["data"]["result"]


def visit_alerts(site):
    return "Watchdog" in site.http("/api/v1/alerts", port=9090) and site.http("/api/v2/status", port=9093)


def visit_gateway(site):
    return site.http("/metrics/job/backup", "backup_files 3\n", port=site.port) == ""
