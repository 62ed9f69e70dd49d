# SPDX-License-Identifier: GPL-2.0
# Build the kernel modules against $(KDIR) in $(O)/kmod. Kbuild writes its output next to the sources, so
# the sources are symlinked into that directory.
KMODS := $(basename $(shell sed -n 's/^obj-m += //p' kmod/Kbuild))
KMOD_SRC := kmod/Kbuild $(wildcard kmod/*/*.[ch] kmod/*/*/*.[ch])
KMOD_DIR := $(abspath $(O))/kmod
KMOD_KO := $(KMODS:%=$(O)/kmod/%.ko)
ALL += $(KMOD_KO)
LINT += kmod-lint

# Unset ARCH, O, V and W, which mean something else to Kbuild. $1 is the kernel's build directory and $2 is the
# modules' directory.
kmod_make = env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u ARCH -u O -u V -u W make -j$(JOBS) -C $1 M=$2 SSI_TOP=$(CURDIR) W=1 $(if $(filter 1,$(V)),V=1,-s) \
	$(if $(filter error,$(W)),KCFLAGS=-Werror)
KMOD_MAKE = $(call kmod_make,$(KDIR),$(KMOD_DIR))
kmod_links = find $1 -xtype l -delete 2>/dev/null; for f in $(KMOD_SRC); do mkdir -p $1/$$(dirname $${f\#kmod/}) && ln -sfn $(CURDIR)/$$f $1/$${f\#kmod/}; done
KMOD_HEADERS := $(wildcard include/uapi/ssi/*.h include/ssi/*.h)

$(KMOD_KO) &: $(KMOD_SRC) $(KMOD_HEADERS) $(O)/flags
	$(call say,KMOD,$(KMODS))
	$(Q)$(call kmod_links,$(KMOD_DIR))
	+$(Q)$(KMOD_MAKE) modules
	@touch $(KMOD_KO)

# Install as out-of-tree modules of the kernel that they were built for. scripts/install runs depmod.
KMOD_VERSION = $(file <$(KDIR)/include/config/kernel.release)
INSTALL_OTHER += $(foreach k,$(KMODS),0644:$(O)/kmod/$k.ko:/usr/lib/modules/$(KMOD_VERSION)/updates/$k.ko)

# The iptables extension for the DIP target. iptables looks in one directory, whatever the prefix.
XT_DIP := $(O)/lib/libxt_DIP.so
ALL += $(XT_DIP)
$(XT_DIP): $(call objs,pic,userland/xtables/libxt_DIP.c)
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS) -shared -Wl,-z,defs -o $@ $< -lxtables
INSTALL_OTHER += 0644:$(XT_DIP):/usr/lib/$(MULTIARCH)/xtables/libxt_DIP.so

# Build the modules for the kernel of check-debug and stage an installation with them.
DEBUG := $(abspath $(O))/debug-kernel
.PHONY: debug-kernel debug-stage
debug-kernel:
	@scripts/debug-kernel $(DEBUG)
$(DEBUG)/stamp: debug-kernel ;
$(DEBUG)/kmod/ssi_core.ko: $(KMOD_SRC) $(KMOD_HEADERS) $(DEBUG)/stamp
	$(call say,KMOD,$(KMODS) for the debug kernel)
	$(Q)$(call kmod_links,$(DEBUG)/kmod)
	+$(Q)$(call kmod_make,$(DEBUG)/build,$(DEBUG)/kmod) modules
	@touch $@
debug-stage: stage $(DEBUG)/kmod/ssi_core.ko
	$(Q)dir=$(DEBUG)/stage/usr/lib/modules/$$(cat $(DEBUG)/release); rm -rf $(DEBUG)/stage && cp -a $(O)/stage $(DEBUG)/stage && \
		rm -rf $(DEBUG)/stage/usr/lib/modules && mkdir -p $$dir/updates && cp $(KMOD_KO:$(O)/kmod/%=$(DEBUG)/kmod/%) $$dir/updates && \
		cp $(DEBUG)/build/modules.builtin $(DEBUG)/build/modules.builtin.modinfo $$dir && : >$$dir/modules.order && \
		depmod -b $(DEBUG)/stage/usr $$(cat $(DEBUG)/release)

# Fail if sparse reports any warning for the modules.
.PHONY: kmod-lint
kmod-lint: $(KMOD_KO)
	$(Q)out=$$($(KMOD_MAKE) C=2 CF=-D__CHECK_ENDIAN__ CHECK=sparse modules 2>&1 | grep -E '(warning|error):' || :); \
		[ -z "$$out" ] || { echo "$$out" >&2; exit 1; }
