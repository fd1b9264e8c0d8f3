"""vsftpd keeps a local user in a chroot. The user uploads and downloads files in passive mode."""

import contextlib
import ftplib
import io

DEBIAN = "vsftpd"


def set_up(site):
    # vsftpd refuses a chroot whose top the user can write.
    site.run(f"""echo {site.user}:{site.password('ftp')} | chpasswd
        chown root: {site.folder}; install -d -o {site.user} -g {site.user} {site.folder}/uploads""")
    site.put(f"{site.folder}/welcome.txt", "Welcome")
    site.put("/etc/vsftpd.userlist", site.user)
    # The last two settings are the usual ones for a container.
    site.put("/etc/vsftpd.conf", f"""
        listen=YES
        anonymous_enable=NO
        local_enable=YES
        write_enable=YES
        local_umask=022
        xferlog_enable=YES
        chroot_local_user=YES
        local_root={site.folder}
        secure_chroot_dir=/var/run/vsftpd/empty
        pam_service_name=vsftpd
        userlist_enable=YES
        userlist_deny=NO
        userlist_file=/etc/vsftpd.userlist
        pasv_min_port=20000
        pasv_max_port=21000
        seccomp_sandbox=NO
        isolate_network=NO""")
    site.enable("vsftpd")


@contextlib.contextmanager
def session(site):
    with contextlib.closing(ftplib.FTP(timeout=site.patience)) as client:
        client.connect(site.host.address)
        client.login(site.user, site.password("ftp"))
        yield client
        client.quit()


def download(client, path):
    content = io.BytesIO()
    client.retrbinary(f"RETR {path}", content.write)
    return content.getvalue().decode(errors="replace")


def visit(site):
    with session(site) as client:
        return download(client, "welcome.txt").strip()


def write(site, text):
    with session(site) as client:
        client.storbinary(f"STOR uploads/{text}.txt", io.BytesIO(text.encode()))


def read(site):
    with session(site) as client:
        client.cwd("uploads")
        return " ".join(download(client, name) for name in client.nlst())
