# SPDX-License-Identifier: GPL-2.0
UNITS := $(AT)/netd.service $(AT)/netssi-drain.service $(AT)/netssi-absent.service packaging/systemd/ssi.slice
$(AT)/%.service: packaging/systemd/%.service.in
	@mkdir -p $(@D)
	$(Q)sed 's|@prefix@|$(prefix)|g' $< >$@

INSTALL_UNITS += $(UNITS)
INSTALL_LINKS += ../netssi-absent.service:$(prefix)/lib/systemd/system/sysinit.target.wants/netssi-absent.service
INSTALL_OTHER += 0644:packaging/netssi.modules.conf:$(prefix)/lib/modules-load.d/netssi.conf
INSTALL_OTHER += 0644:packaging/netssi.sysusers.conf:$(prefix)/lib/sysusers.d/netssi.conf
# firewalld looks in /usr/lib and /etc, whatever the prefix.
INSTALL_OTHER += 0644:packaging/firewalld/netssi.xml:/usr/lib/firewalld/services/netssi.xml
# Alerts for Prometheus and a dashboard for Grafana.
INSTALL_OTHER += $(foreach f,netssi.rules.yml netssi-dashboard.json,0644:packaging/monitoring/$f:$(prefix)/share/netssi/$f)
# Examples for /etc/netssi/notify.d.
INSTALL_OTHER += $(foreach f,notify-mail notify-webhook,0755:packaging/monitoring/$f:$(prefix)/share/netssi/$f)

# `make deb`: packages the installed files, with the prefix /usr, into $(O)/deb.
.PHONY: deb
deb: manifest
	+$(Q)mkdir -p $(O)/deb && $(MAKE) manifest prefix=/usr libdir=/usr/lib/$(MULTIARCH) MANIFEST=$(O)/deb/manifest
	$(Q)scripts/pack $(O)/deb $(ARCH)
include packaging/bundle/build.mk packaging/netboot/build.mk
FULL_TESTS += $(addprefix tests/full/,clone.sh lintian.sh)
