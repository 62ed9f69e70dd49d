# SPDX-License-Identifier: GPL-2.0
# `make bundle`: netssi with its own CRIU and libraries, as a tar archive, a deb and an rpm in $(O)/bundle.
# BUNDLE_ARCH is Debian's name of the architecture for which $(CC) compiles. The scripts execute no such program.
BUNDLE_ARCH ?= $(shell dpkg --print-architecture)

.PHONY: bundle bundle-root
bundle-root: all
	+$(Q)mkdir -p $(O)/bundle && $(MAKE) manifest prefix=/usr MANIFEST=$(O)/bundle/manifest
	$(Q)packaging/bundle/fetch $(O)/bundle/debian $(BUNDLE_ARCH)
	$(Q)packaging/bundle/assemble $(O)/bundle
bundle: bundle-root
	$(Q)packaging/bundle/pack $(O)/bundle $(BUNDLE_ARCH)
