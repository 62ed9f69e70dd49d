# SPDX-License-Identifier: GPL-2.0
# libnetssi, the C API as a shared library. Bump the soname when the ABI in include/netssi.h changes.
API_SONAME := libnetssi.so.1
API_SRCS := $(sort $(wildcard userland/api/*.c)) userland/lib/util/json/jsonline.c userland/lib/util/json/error_kind.c userland/lib/proto/netdclient.c
API_OBJS := $(call objs,pic,$(API_SRCS))
API := $(O)/lib/$(API_SONAME)
ALL += $(API) $(AT)/libnetssi.pc
DEPFILES += $(API_OBJS:.o=.d)

$(O)/pic/%.o: %.c $(O)/flags
	$(call say,CC-PIC,$<)
	@mkdir -p $(@D)
	$(Q)$(CC) $(CPPFLAGS) $(HARDEN) $(ANYWHERE) $(CFLAGS) -fPIC -fvisibility=hidden -c -o $@ $<
$(API): $(API_OBJS) userland/api/netssi.map
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS) -shared -Wl,-soname,$(API_SONAME) -Wl,--version-script=userland/api/netssi.map -Wl,-z,defs \
		-o $@ $(API_OBJS) -ljansson
$(AT)/libnetssi.pc: userland/api/libnetssi.pc.in userland/lib/util/version.h
	@mkdir -p $(@D)
	$(Q)sed -e 's|@prefix@|$(prefix)|g' -e 's|@libdir@|$(libdir:$(prefix)/%=$${prefix}/%)|' \
		-e "s|@version@|$$(sed -n 's/.*SSI_VERSION[[:space:]]*"\(.*\)"/\1/p' userland/lib/util/version.h)|" $< >$@

INSTALL_OTHER += 0644:include/netssi.h:$(prefix)/include/netssi.h 0644:$(API):$(libdir)/$(API_SONAME) \
	0644:$(AT)/libnetssi.pc:$(libdir)/pkgconfig/libnetssi.pc
INSTALL_LINKS += $(API_SONAME):$(libdir)/libnetssi.so
INSTALL_MAN += docs/man/libnetssi.3
INSTALL_OTHER += 0644:docs/examples/visitor.c:$(prefix)/share/doc/netssi/visitor.c
