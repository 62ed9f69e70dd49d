# SPDX-License-Identifier: GPL-2.0
INSTALL_SBIN += packaging/netboot/ssi-netboot
INSTALL_MAN += docs/man/ssi-netboot.8
INSTALL_OTHER += $(foreach f,customize join,0755:packaging/netboot/$f:$(prefix)/share/netssi/netboot/$f)
INSTALL_OTHER += 0644:packaging/netboot/netssi-join.service:$(prefix)/share/netssi/netboot/netssi-join.service
INSTALL_OTHER += 0644:packaging/netboot/ssi-netboot.bash-completion:$(prefix)/share/bash-completion/completions/ssi-netboot
