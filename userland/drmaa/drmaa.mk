# SPDX-License-Identifier: GPL-2.0
# libdrmaa. Other schedulers have a library and a header with the same names, so ours get their own directory.
DRMAA_OBJS := $(call objs,pic,$(sort $(wildcard userland/drmaa/*.c)) userland/lib/util/json/jsonline.c \
	userland/lib/util/system/safe_path.c userland/lib/proto/netdclient.c)
DRMAA := $(O)/lib/libdrmaa.so.1
DRMAA_DIR := $(prefix)/lib/netssi-drmaa
ALL += $(DRMAA)
DEPFILES += $(DRMAA_OBJS:.o=.d)

$(DRMAA): $(DRMAA_OBJS)
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS) -shared -Wl,-soname,$(@F) -Wl,-z,defs -o $@ $^ -ljansson

INSTALL_OTHER += 0644:userland/drmaa/drmaa.h:$(DRMAA_DIR)/include/drmaa.h 0644:$(DRMAA):$(DRMAA_DIR)/lib/libdrmaa.so.1
INSTALL_LINKS += libdrmaa.so.1:$(DRMAA_DIR)/lib/libdrmaa.so
INSTALL_MAN += docs/man/netssi-drmaa.7
