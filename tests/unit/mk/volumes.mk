# SPDX-License-Identifier: GPL-2.0
$(call gtest,volume_model_test,tests/unit/netd/volume_model_test.cc userland/netd/volumes/volume_rules.c,)
# The search through the states is several times faster without the sanitizers. The rules under test keep them.
$(O)/asan/tests/unit/netd/volume_model_test.o: private SANITIZE := -O2
UNIT_TESTS += tests/unit/volume-outside.sh
tests/unit/volume-outside.sh: | $(O)/bin/ssi-volume
$(call gtest,volume_findings_test,tests/unit/netd/volume_findings_test.cc userland/netd/volumes/volume_rules.c,)
$(call gtest,tested_versions_test,tests/unit/lib/tested_versions_test.cc $(addprefix userland/lib/,kernel/drbd_driver.c \
	kernel/tested_kernel.c util/system/conf_value.c util/text/trim.c util/text/text_file.c),)
