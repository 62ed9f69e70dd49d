# SPDX-License-Identifier: GPL-2.0
# The earlier releases that the selected tests need. Each has a file in mk/ that names its commit.
# THROUGH_0_4 lists the tests that start with release 0.4 or pass through it.
THROUGH_0_4 := definitions image-definitions released-capacity released-containers released-listen released-memory released-restart \
	released-workers routing-rules service-updates skipped-release shadow mixed volume-upgrade
# Every script that uses the helpers for releases needs the previous one.
WITH_HELPERS = $(basename $(notdir $(shell grep -l support/releases.sh tests/net/*/*.sh tests/vm/*/*.sh)))
RELEASES := $(if $(call selected,upgrade vip migration released-node released-package $(THROUGH_0_4) $(WITH_HELPERS)),released) \
	$(if $(call selected,upgrade $(THROUGH_0_4) from-release-0.4),release-0.4) \
	$(if $(call selected,upgrade definitions image-definitions from-release-0.3 released-containers released-memory released-restart routing-rules \
	volume-upgrade),release-0.3) \
	$(if $(call selected,upgrade from-release-0.2 released-containers released-data released-restart routing-rules),release-0.2) \
	$(if $(call selected,upgrade released-restart routing-rules),release-0.1) \
	$(if $(call selected,upgrade from-first-release),first-release)
RELEASES += $(if $(filter soak check-full,$(GOALS)),$(if $(findstring week,$(or $(TESTS),week)),released))
ALL_RELEASES := released release-0.4 release-0.3 release-0.2 release-0.1 first-release
# The tests in tests/net/compat need only the source of these releases.
RELEASE_SOURCES := $(if $(filter check check-full check-net lint,$(GOALS)),released release-0.4 release-0.3)

ifeq ($(INSIDE),)
# Extract the source of an earlier release from the git history. This runs outside the tree because the
# tree has no git; the source is compiled inside.
$(ALL_RELEASES:%=$(O)/%/Makefile): $(O)/%/Makefile: mk/%
	$(Q)rm -rf $(@D) && mkdir -p $(@D)
	$(Q)git archive "$$(cat $<)" | tar -x -m -C $(@D) || echo "the git history does not contain $$(cat $<); the tests that need it are skipped"
else
.SECONDEXPANSION:
# Build the installed files of a release. The empty ALL keeps its unit tests out of `stage`.
$(ALL_RELEASES:%=$(O)/%/built): $(O)/%/built: $$(wildcard $(O)/$$*/Makefile)
	$(if $^,$(call say,MAKE,$(@D)))
	$(if $^,$(Q)env -u MAKEFLAGS -u MAKEOVERRIDES -u O -u TREE make -C $(@D) -j$(JOBS) ALL= stage >$(@D)/log && touch $@)
endif
