"""OpenLDAP with its settings in cn=config. An application binds with its own account, adds people, and searches them."""

import contextlib
import io
import socket

DEBIAN = "slapd ldap-utils"

# The standard library has no LDAP. These are the tags of RFC 4511.
BOOLEAN, INTEGER, TEXT, ENUMERATED, SEQUENCE, SET = 0x01, 0x02, 0x04, 0x0A, 0x30, 0x31
BIND, UNBIND, SEARCH, ENTRY, ADD, PASSWORD, PRESENT = 0x60, 0x42, 0x63, 0x64, 0x68, 0x80, 0x87


def suffix(site):
    return "dc=" + site.domain.replace(".", ",dc=")


def set_up(site):
    top, admin = suffix(site), site.password("admin")
    site.run(f"""
        debconf-set-selections <<END
        slapd slapd/no_configuration boolean false
        slapd slapd/domain string {site.domain}
        slapd shared/organization string {site.name}
        slapd slapd/password1 password {admin}
        slapd slapd/password2 password {admin}
        slapd slapd/move_old_database boolean true
        END
        DEBIAN_FRONTEND=noninteractive dpkg-reconfigure -f noninteractive slapd""")
    site.enable("slapd")
    site.run(f"""
        until ldapwhoami -Q -Y EXTERNAL -H ldapi:///; do sleep 1; done
        ldapmodify -Q -Y EXTERNAL -H ldapi:/// <<END
        dn: olcDatabase={{1}}mdb,cn=config
        changetype: modify
        add: olcAccess
        olcAccess: {{2}}to dn.subtree="ou=people,{top}" by dn.exact="cn=app,{top}" write by users read
        -
        add: olcLimits
        olcLimits: dn.exact="cn=app,{top}" size=unlimited
        END
        ldapadd -x -H ldapi:/// -D cn=admin,{top} -w {admin} <<END
        dn: ou=people,{top}
        objectClass: organizationalUnit
        ou: people

        dn: cn=app,{top}
        objectClass: organizationalRole
        objectClass: simpleSecurityObject
        cn: app
        userPassword: $(slappasswd -s {site.password('app')})

        dn: uid=anna,ou=people,{top}
        objectClass: inetOrgPerson
        uid: anna
        cn: Anna Berg
        sn: Berg
        END""")


def pack(tag, *parts):
    body = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    size = bytes([len(body)]) if len(body) < 128 else b"\x82" + len(body).to_bytes(2, "big")
    return bytes([tag]) + size + body


def take(stream, size):
    if len(data := stream.read(size)) < size:
        raise ConnectionError("the answer of slapd is cut off")
    return data


def unpack(stream):
    tag, size = take(stream, 2)
    if size >= 128:
        size = int.from_bytes(take(stream, size - 128), "big")
    return tag, take(stream, size)


def message(number, request):
    return pack(SEQUENCE, pack(INTEGER, bytes([number])), request)


def answer(stream):
    """Returns the entries that come before the result."""
    entries = b""
    while True:
        envelope = io.BytesIO(unpack(stream)[1])
        _number, (tag, body) = unpack(envelope), unpack(envelope)
        if tag != ENTRY:
            break
        entries += body
    if code := int.from_bytes(unpack(io.BytesIO(body))[1], "big"):
        raise RuntimeError(f"slapd answers with the result {code}")
    return entries.decode("latin-1")


def ask(site, request):
    """Binds, and sends one request."""
    bind = pack(BIND, pack(INTEGER, b"\3"), pack(TEXT, f"cn=app,{suffix(site)}"), pack(PASSWORD, site.password("app")))
    with socket.create_connection((site.host.address, 389), site.patience) as connection, connection.makefile("rb") as stream:
        connection.sendall(message(1, bind))
        answer(stream)
        connection.sendall(message(2, request))
        entries = answer(stream)
        with contextlib.suppress(OSError):
            connection.sendall(message(3, pack(UNBIND)))
        return entries


def search(site, base):
    # It asks for the whole subtree with its values. It follows no aliases, and sets no limits.
    options = pack(ENUMERATED, b"\2"), pack(ENUMERATED, b"\0"), pack(INTEGER, b"\0"), pack(INTEGER, b"\0"), pack(BOOLEAN, b"\0")
    return ask(site, pack(SEARCH, pack(TEXT, base), *options, pack(PRESENT, "objectClass"), pack(SEQUENCE, pack(TEXT, "cn"))))


def visit(site):
    return "Anna Berg" in search(site, f"uid=anna,ou=people,{suffix(site)}")


def write(site, text):
    person = {"objectClass": "inetOrgPerson", "uid": text, "cn": text, "sn": "Customer"}
    attributes = [pack(SEQUENCE, pack(TEXT, name), pack(SET, pack(TEXT, value))) for name, value in person.items()]
    ask(site, pack(ADD, pack(TEXT, f"uid={text},ou=people,{suffix(site)}"), pack(SEQUENCE, *attributes)))


def read(site):
    return search(site, f"ou=people,{suffix(site)}")
