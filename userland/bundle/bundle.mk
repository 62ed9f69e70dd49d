# SPDX-License-Identifier: GPL-2.0
# The library that packaging/bundle adds to each program. glibc derives its name from that of the name service.
BUNDLE_LIBRARY := $(O)/lib/libnss_netssi.so.2
BUNDLE_OBJS := $(call objs,pic,$(sort $(wildcard userland/bundle/*.c)))
ALL += $(BUNDLE_LIBRARY)
DEPFILES += $(BUNDLE_OBJS:.o=.d)

$(BUNDLE_LIBRARY): $(BUNDLE_OBJS)
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS) -s -shared -Wl,-soname,$(@F) -Wl,-z,defs -o $@ $^
