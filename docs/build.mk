# SPDX-License-Identifier: GPL-2.0
# Installs the manual, and generates REASONS.md from the list of verdict reasons.
ALL += $(O)/docs/REASONS.md
DOC_PAGES := $(sort $(wildcard docs/*.md docs/downtime.svg docs/memory.svg docs/how-to/*.md docs/reference/*.md docs/internals/*.md))
INSTALL_OTHER += $(foreach p,$(DOC_PAGES),0644:$p:$(prefix)/share/doc/netssi/$(p:docs/%=%))
INSTALL_OTHER += 0644:$(O)/docs/REASONS.md:$(prefix)/share/doc/netssi/REASONS.md
INSTALL_OTHER += $(foreach e,takeover-aws policy,0644:docs/examples/$e:$(prefix)/share/doc/netssi/examples/$e)
$(O)/docs/REASONS.md: include/ssi/dip_reasons.h docs/reasons.awk
	$(call say,GEN,$@)
	@mkdir -p $(@D)
	$(Q)awk -f docs/reasons.awk $< >$@
