# `build-rpm` defines `inputs`, `packaging` and `program_version`.
Name: hearten
Version: %{program_version}
Release: 1
Summary: Hosts check themselves and each other, and repair failures with signed runbooks
License: MIT OR Apache-2.0
# The binary is linked statically.
AutoReqProv: no
Recommends: ca-certificates, openssh-clients

# The binary must stay as it is, so that it has the same SHA-256 in all files of a release.
%global __os_install_post %{nil}
%global _build_id_links none

%description
%{summary}.

%install
cd %{packaging}
install -D -t %{buildroot}/usr/bin %{inputs}/hearten
install -D -m 644 -t %{buildroot}/usr/share/man/man1 %{inputs}/man/*
install -D -m 644 %{inputs}/completions.bash %{buildroot}/usr/share/bash-completion/completions/hearten
install -D -m 644 -t %{buildroot}/usr/lib/systemd/system hearten.service
install -D -m 644 -t %{buildroot}/usr/share/hearten strict.conf github-workflow.yml grafana-dashboard.json prometheus-rules.yml hearten_holds.py
for unit in dnf-automatic dnf-automatic-install; do
    install -D -m 644 update-turns.conf %{buildroot}/usr/lib/systemd/system/$unit.service.d/hearten.conf
done
install -D -m 644 -t %{buildroot}/usr/share/doc/hearten/examples ../documents/*
install -D -m 644 -t %{buildroot}/usr/share/licenses/hearten ../LICENSE-*

%files
/usr/bin/hearten
/usr/lib/systemd/system/hearten.service
/usr/lib/systemd/system/dnf-automatic*.service.d
/usr/share/bash-completion/completions/hearten
/usr/share/hearten
%doc /usr/share/doc/hearten
%doc /usr/share/man/man1/*
%license /usr/share/licenses/hearten

# The argument of a script is the number of versions that are installed after this change.
%post
if [ "$1" = 1 ] && command -v systemctl >/dev/null; then
    systemctl --quiet enable hearten.service
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    if [ "$1" = 1 ]; then systemctl start hearten.service; else systemctl try-restart hearten.service; fi
fi
# The folder of dnf's plugins has the version of Python in its name.
for folder in /usr/lib/python3*/*-packages/dnf-plugins; do
    if [ -d "$folder" ]; then ln -sf /usr/share/hearten/hearten_holds.py "$folder"; fi
done
set -- configure
%include %{packaging}/debian/postinst

%preun
if [ "$1" = 0 ] && command -v systemctl >/dev/null; then
    if [ -d /run/systemd/system ]; then systemctl stop hearten.service; fi
    systemctl --quiet disable hearten.service
fi

%postun
[ "$1" = 0 ] || exit 0
rm -f /usr/lib/python3*/*-packages/dnf-plugins/hearten_holds.py
set -- remove purge
%include %{packaging}/debian/postrm
