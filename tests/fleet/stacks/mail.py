"""Postfix takes mail, and hands it to Dovecot with LMTP. A user reads it with IMAP."""

import imaplib
import smtplib
import time

DEBIAN = "postfix dovecot-imapd dovecot-lmtpd"


def set_up(site):
    site.put("/etc/dovecot/users", f"anna@{site.domain}:{{PLAIN}}{site.password('anna')}", "640", "root:dovecot")
    site.put("/etc/dovecot/dovecot.conf", f"""
        dovecot_config_version = 2.4.0
        dovecot_storage_version = 2.4.0
        protocols = imap lmtp
        auth_allow_cleartext = yes
        ssl = no
        mail_driver = maildir
        mail_path = ~/Maildir
        passdb passwd-file {{
          passwd_file_path = /etc/dovecot/users
        }}
        userdb static {{
          fields {{
            uid = {site.user}
            gid = {site.user}
            home = {site.folder}/%{{user | username}}
          }}
        }}
        service lmtp {{
          unix_listener /var/spool/postfix/private/dovecot-lmtp {{
            mode = 0600
            user = postfix
          }}
        }}""")
    site.run(f"""postconf -e myhostname=mail.{site.domain} mydestination=localhost virtual_mailbox_domains={site.domain} \\
        virtual_transport=lmtp:unix:private/dovecot-lmtp inet_protocols=ipv4 smtpd_peername_lookup=no""")
    # Postfix creates the folder for the socket of Dovecot.
    site.enable("postfix")
    site.enable("dovecot")


def mailbox(site):
    client = imaplib.IMAP4(site.host.address, timeout=site.patience)
    client.login(f"anna@{site.domain}", site.password("anna"))
    client.select()
    return client


def write(site, text):
    with smtplib.SMTP(site.host.address, local_hostname="client.example", timeout=site.patience) as server:
        server.sendmail("bob@client.example", f"anna@{site.domain}", f"Subject: {text}\r\n\r\nHello")
    with mailbox(site) as client:
        for _ in range(site.patience * 2):
            time.sleep(0.5)
            client.noop()
            if client.search(None, "SUBJECT", text)[1][0]:
                return
    raise TimeoutError("the mail has not arrived")


def read(site):
    with mailbox(site) as client:
        return str(client.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))
