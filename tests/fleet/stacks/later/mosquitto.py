"""The MQTT broker Mosquitto with passwords and an ACL. Sensors publish messages that it retains."""

import socket
import struct

DEBIAN = "mosquitto"
CONNECT, PUBLISH_RETAINED, SUBSCRIBE, PING = 0x10, 0x33, 0x82, 0xC0


def set_up(site):
    site.put("/etc/mosquitto/conf.d/sensors.conf", f"""
        listener {site.port}
        allow_anonymous false
        password_file /etc/mosquitto/passwd
        acl_file /etc/mosquitto/acl
        autosave_interval 1
        autosave_on_changes true
        max_queued_messages 5000
        max_inflight_messages 0""")
    site.put("/etc/mosquitto/acl", f"user sensor\ntopic readwrite {site.name}/#", "600", "mosquitto:")
    site.put("/etc/mosquitto/passwd", f"sensor:{site.password('sensor')}", "600")
    site.run("mosquitto_passwd -U /etc/mosquitto/passwd; chown mosquitto: /etc/mosquitto/passwd")
    site.enable("mosquitto")


def field(text):
    return struct.pack(">H", len(text)) + text.encode()


def packet(kind, body=b""):
    return bytes([kind, len(body)]) + body


def exchange(site, request):
    """Returns all that the broker sends up to its answer to a ping. Each packet is shorter than 128 bytes."""
    login = field("MQTT") + bytes([5, 0xC2, 0, 60, 0]) + field("") + field("sensor") + field(site.password("sensor"))
    with socket.create_connection((site.host.address, site.port), site.patience) as connection, connection.makefile("rb") as stream:
        def answer():
            kind, length = stream.read(2)
            return kind, stream.read(length)

        connection.sendall(packet(CONNECT, login))
        if reason := answer()[1][1]:
            raise ValueError(f"the login is refused with {reason}")
        connection.sendall(request)
        answers = [answer()]
        connection.sendall(packet(PING))
        return answers + list(iter(answer, (0xD0, b"")))


def write(site, text):
    (_, receipt), *_ = exchange(site, packet(PUBLISH_RETAINED, field(f"{site.name}/{text}") + bytes([0, 1, 0, 49])))
    if any(reason >= 0x80 for reason in receipt[2:3]):
        raise ValueError("the message is refused")


def read(site):
    return repr(exchange(site, packet(SUBSCRIBE, bytes([0, 1, 0]) + field(f"{site.name}/#") + bytes([0]))))
