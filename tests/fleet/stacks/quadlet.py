"""The MQTT broker Mosquitto in a container of Podman, which systemd starts from a quadlet."""

DEBIAN = "podman crun netavark busybox-static mosquitto mosquitto-clients"


def set_up(site):
    # The hosts have no controller for the number of processes.
    site.put("/etc/containers/containers.conf", "[containers]\npids_limit = 0")
    site.put(f"{site.folder}/config/mosquitto.conf", f"""
        listener {site.port}
        password_file /mosquitto/config/passwords
        persistence true
        persistence_location /mosquitto/data/
        autosave_interval 1
        autosave_on_changes true
        log_type error
        log_type warning""")
    site.put("/etc/containers/systemd/broker.container", f"""
        [Container]
        Image=localhost/mosquitto
        ContainerName=broker
        Exec=mosquitto -c /mosquitto/config/mosquitto.conf
        Network=host
        Volume={site.folder}/config:/mosquitto/config:ro
        Volume={site.folder}/data:/mosquitto/data

        [Service]
        Restart=on-failure

        [Install]
        WantedBy=multi-user.target""")
    site.run(f"""{site.image_of('mosquitto')} | podman import -q - localhost/mosquitto
        cd {site.folder}; mkdir data; mosquitto_passwd -c -b config/passwords sensor {site.password('sensor')}
        chown mosquitto: data config/passwords; systemctl daemon-reload; systemctl start broker""")


def client(site, program):
    return f"timeout {site.patience} {program} -p {site.port} -u sensor -P {site.password('sensor')}"


def write(site, text):
    site.run(f"{client(site, 'mosquitto_pub')} -q 1 --retain -t orders/{text} -m {text}")


def read(site):
    # The code 27 means that the time is over.
    return site.run(f"{client(site, 'mosquitto_sub')} -t 'orders/#' -W 2 || test $? = 27")
