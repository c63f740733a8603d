# tools/release/package defines version_, tree (the files, ready made) and scripts.
%global __os_install_post %{nil}
%global _build_id_links none

Name: cpnode
Version: %{version_}
Release: 1
Summary: Kafka broker that keeps its records in object storage
License: Apache-2.0
AutoReqProv: no
Recommends: ca-certificates, systemd

%description
Three nodes replicate the control plane among themselves, without a database.

%install
cp -a "%{tree}/." "%{buildroot}"

%post -f %{scripts}/after-install

%preun -f %{scripts}/before-remove

%postun -f %{scripts}/after-remove

%files
%dir /etc/cpnode
%config(noreplace) /etc/cpnode/cpnode.yaml
/usr/bin/cpnode
/usr/lib/systemd/system/cpnode.service
/usr/lib/systemd/system/cpnode-broker.service
/usr/lib/systemd/system/cpnode-mirror.service
/usr/lib/sysusers.d/cpnode.conf
/usr/share/bash-completion/completions/cpnode
/usr/share/fish/vendor_completions.d/cpnode.fish
/usr/share/zsh/site-functions/_cpnode
%doc /usr/share/doc/cpnode
%doc /usr/share/man/man1/*
