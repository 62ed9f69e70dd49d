# SPDX-License-Identifier: GPL-2.0
netctl_srcs := $(filter-out %/netctl.c %/rsh.c %/bpf_probe.c,$(call under,userland/tools,*.c))
NETCTL_LIBS := -lmnl -ljansson -lz -lssl -lcrypto

# Build the commands as a library, so that the unit tests can link the command table.
$(call lib,netctl,$(netctl_srcs))
$(call prog,netctl,userland/tools/netctl.c,$(O)/lib/netctl.a $(O)/lib/ssi.a $(NETCTL_LIBS))
$(call prog,ssi-rsh,userland/tools/exec/rsh.c,$(O)/lib/netctl.a $(O)/lib/ssi.a $(NETCTL_LIBS))
$(call prog,ssi-bpf-probe,userland/tools/bpf_probe.c,$(O)/lib/ssi.a -lbpf -lelf -lz)
INSTALL_LIBEXEC += $(O)/bin/ssi-bpf-probe
INSTALL_BIN += $(O)/bin/netctl $(O)/bin/ssi-rsh
INSTALL_COMPLETION += $(addprefix userland/tools/completion/,netctl ssi-rsh ssi-run netd)
INSTALL_MAN += $(addprefix docs/man/,netctl.8 netctl-service.8 netd.8 netd.conf.5 ssi-rsh.1 ssi-run.1 ssi-streams.8 ssi-fence.8)
INSTALL_OTHER += 0644:userland/tools/exec/clustershell.conf:$(prefix)/share/netssi/clustershell.conf
# Install netctl as ssictl too, for systems that have another program called netctl.
INSTALL_LINKS += netctl:$(prefix)/bin/ssictl netctl:$(prefix)/share/bash-completion/completions/ssictl
INSTALL_LINKS += netctl.8:$(prefix)/share/man/man8/ssictl.8
INSTALL_LINKS += netctl.fish:$(prefix)/share/fish/vendor_completions.d/ssictl.fish
INSTALL_OTHER += $(foreach p,netctl ssi-run,0644:userland/tools/completion/zsh/_$p:$(prefix)/share/zsh/site-functions/_$p)
INSTALL_OTHER += $(foreach p,netctl ssi-run,0644:userland/tools/completion/fish/$p.fish:$(prefix)/share/fish/vendor_completions.d/$p.fish)
