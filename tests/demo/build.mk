# SPDX-License-Identifier: GPL-2.0
# The demo in namespaces has an installation of its own, with only the programs that it runs.
DEMO_STAGE := $(O)/demo-stage
DEMO_INSTALL := bin/netctl bin/ssi-run bin/ssi-streams sbin/netd sbin/ssi-fence \
	$(addprefix libexec/netssi/,ssi-adopt.so ssi-bpf-probe ssi-cipher.so.1 ssi-init ssi-tmpwatch)

define demo_install
$(DEMO_STAGE)/usr/local/$1: $(O)/bin/$(notdir $1)
	$$(Q)install -D $$< $$@
endef
$(foreach p,$(DEMO_INSTALL),$(eval $(call demo_install,$p)))

.PHONY: demo-stage
demo-stage: $(DEMO_INSTALL:%=$(DEMO_STAGE)/usr/local/%) $(O)/bin/nsrun $(O)/bin/count-client
check check-net check-full: demo-stage
# Nodes with another system have only the bundle.
NET_TESTS := $(filter-out $(if $(SYSTEM),tests/net/cli/demo.sh),$(NET_TESTS))

demo_in_guests := $(filter 1,$(VM))
demo: $(if $(demo_in_guests),stage,demo-stage)
	$(need_root)
	@STAGE=$(abspath $(if $(demo_in_guests),$(O)/stage,$(DEMO_STAGE))) tests/demo/run

# Every C object waits for all BPF skeletons, but only tests and benchmarks include these two.
ifeq ($(GOALS),demo)
SKELS := $(filter-out %/refuse.skel.h %/steer.skel.h,$(SKELS))
endif
