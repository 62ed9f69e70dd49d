# SPDX-License-Identifier: GPL-2.0
# Builds the previous release, whose commit is in mk/released, if a selected test or benchmark runs it.
with_release = $(shell grep -lE 'support/releases\.sh|O/released/' $1)
# A test is selected by its name, by the name of one of its parts, or by its folder.
release_tests := $(foreach s,$(call with_release,tests/net/*/*.sh tests/vm/*/*.sh),$(basename $(notdir $s))% $(notdir $(patsubst %/,%,$(dir $s))))
release_suites := $(if $(filter bench,$(GOALS)),$(call with_release,tests/bench/*/$(or $(SUITE),*)))
RELEASES := $(if $(call selected,$(release_tests))$(release_suites)$(if $(TESTS),,$(filter soak,$(GOALS))),released)

ifeq ($(INSIDE),)
# Extract the source from the git history. This runs outside the tree because the tree has no git; the source is
# compiled inside.
$(O)/released/Makefile: mk/released
	$(Q)rm -rf $(@D) && mkdir -p $(@D)
	$(Q)git archive "$$(cat $<)" | tar -x -m -C $(@D) || echo "the git history does not contain $$(cat $<); the tests that need it are skipped"
else
# Build the installed files. The empty ALL keeps the unit tests out of `stage`.
$(O)/released/built: $(wildcard $(O)/released/Makefile)
	$(if $^,$(call say,MAKE,$(@D)))
	$(if $^,$(Q)env -u MAKEFLAGS -u MAKEOVERRIDES -u O -u TREE make -C $(@D) -j$(JOBS) ALL= stage >$(@D)/log && touch $@)
endif
