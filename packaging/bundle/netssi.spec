# SPDX-License-Identifier: GPL-2.0
# Packs the bundle unchanged. The scriptlets translate their argument, the number of installed versions, for the
# Debian maintainer scripts.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio
%global _buildhost netssi.invalid
%global use_source_date_epoch_as_buildtime 1
%global build_mtime_policy clamp_to_source_date_epoch

Name: netssi
Version: @version@
Release: 1
Summary: Virtual IP with live migration and failover for Linux clusters
License: GPL-2.0-only
AutoReqProv: no
Requires: findutils, kmod, systemd, tar
Requires(pre): findutils, grep, sed
Recommends: rsync

%description
netssi gives several machines one virtual IP address. Unmodified servers run
on any node and are reached through that address.

This build contains its own CRIU and libraries. Their sources and licences are
listed in /usr/share/doc/netssi/SOURCES.

%install
cp -a %{bundle}/. %{buildroot}

%pre
# COMPAT(0.6): see the included script.
set -- upgrade
%include %{_topdir}/preinst

%post
if [ "$1" = 1 ]; then set -- configure; else set -- configure installed; fi
%include %{_topdir}/postinst

%preun
[ "$1" = 0 ] || exit 0
set -- remove
%include %{_topdir}/prerm
systemctl -q disable netd.service

%postun
[ "$1" = 0 ] || exit 0
if [ "${NETSSI_PURGE-}" = 1 ]; then set -- purge; else set -- remove; fi
%include %{_topdir}/postrm

%files -f %{_topdir}/files
