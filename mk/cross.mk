# SPDX-License-Identifier: GPL-2.0
# The cross build for arm64. Binutils and the arm64 libraries are installed into the temporary overlay on the tree
# by each run of make, and their download is cached in $(O). The compiler is unpacked there.
CROSS_LIBRARIES := $(shell awk '$$2 == "build" && $$1 ~ /-dev$$/ && $$1 != "libgtest-dev" { print $$1 }' mk/packages.txt)

.PHONY: cross-tools
cross-tools:
	$(need_root)
	$(Q)dpkg --add-architecture $(ARCH)
	$(Q)echo 'APT::Architectures "amd64,$(ARCH)";' >/etc/apt/apt.conf.d/cross
	$(Q)scripts/need-tools $(O)/cross-tools binutils-aarch64-linux-gnu $(CROSS_LIBRARIES:%=%:$(ARCH))
	$(Q)scripts/unpack-gcc $(ARCH) $(O)/gcc-16
$(O)/flags: | cross-tools

# char is unsigned by default on arm64, and the unit tests run only on amd64.
CFLAGS += -fsigned-char

$(call prog_static,held-registers,tests/vm/support/held_registers.c)

# The kernel modules, their tests and the measurement of the TSC exist only for amd64.
ALL := $(filter-out %.ko $(O)/tests/% $(O)/bin/tsc-khz,$(ALL))
INSTALL_OTHER := $(filter-out %.ko,$(INSTALL_OTHER))
