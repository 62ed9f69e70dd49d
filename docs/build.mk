# SPDX-License-Identifier: GPL-2.0
# Installs the manual, and generates REASONS.md from the list of verdict reasons.
ALL += $(O)/docs/REASONS.md
DOC_PAGES := $(sort $(wildcard docs/*.md docs/how-to/*.md docs/reference/*.md docs/internals/*.md))
ALL += $(DOC_PAGES:%=$(O)/%)
INSTALL_OTHER += $(foreach p,$(DOC_PAGES),0644:$(O)/$p:$(prefix)/share/doc/netssi/$(p:docs/%=%))
INSTALL_OTHER += 0644:$(O)/docs/REASONS.md:$(prefix)/share/doc/netssi/REASONS.md
INSTALL_OTHER += $(foreach e,takeover-aws policy bird.conf frr.conf stack,0644:docs/examples/$e:$(prefix)/share/doc/netssi/examples/$e)
$(O)/docs/REASONS.md: include/ssi/dip_reasons.h docs/reasons.awk
	$(call say,GEN,$@)
	@mkdir -p $(@D)
	$(Q)awk -f docs/reasons.awk $< >$@
$(DOC_PAGES:%=$(O)/%): $(O)/%: % docs/installed.sed
	@mkdir -p $(@D)
	$(Q)sed -zEf docs/installed.sed $< >$@

# scripts/docs/man reads what the programs print from their own tables.
DOC_TABLES := $(addprefix $(O)/docs/,netctl.json ssi-run.txt settings.tsv)
$(O)/docs/netctl.json: $(O)/bin/netctl
	$(Q)mkdir -p $(@D) && $< help -j >$@
$(O)/docs/ssi-run.txt: $(O)/bin/ssi-run
	$(Q)mkdir -p $(@D) && $< --help >$@
# The linker drops all of member_conf.c but the table. The object is a prerequisite because it tracks the headers.
$(O)/docs/settings.tsv: scripts/docs/settings.c userland/netd/membership/state/member_conf.c $(O)/lib/ssi.a \
		$(O)/obj/userland/netd/membership/state/member_conf.o
	@mkdir -p $(@D)
	$(Q)$(CC) $(INCLUDES) -D_GNU_SOURCE -std=gnu23 $(WARN) -ffunction-sections -fdata-sections -Wl,--gc-sections \
		-o $(basename $@) $(filter-out %.o,$^)
	$(Q)$(basename $@) >$@

.PHONY: docs docs-lint
LINT += docs-lint
docs: $(DOC_TABLES)
	$(Q)scripts/gen-docs
docs-lint: $(DOC_TABLES)
	$(Q)scripts/gen-docs --check
