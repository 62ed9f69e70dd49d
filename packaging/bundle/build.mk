# SPDX-License-Identifier: GPL-2.0
# `make bundle`: netssi with its own CRIU and libraries, as a tar archive, a deb and an rpm in $(O)/bundle.
# The scripts execute no program of the bundle, so they also work for a cross build.
.PHONY: bundle bundle-root
bundle-root: manifest $(O)/lib/libnss_netssi.so.2
	+$(Q)mkdir -p $(O)/bundle && $(MAKE) manifest prefix=/usr MANIFEST=$(O)/bundle/manifest
	$(Q)packaging/bundle/fetch $(O)/bundle/debian $(ARCH)
	$(Q)packaging/bundle/assemble $(O)/bundle $(O)/lib/libnss_netssi.so.2
bundle: bundle-root
	$(Q)packaging/bundle/pack $(O)/bundle $(ARCH)
