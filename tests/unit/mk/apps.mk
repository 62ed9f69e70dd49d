# SPDX-License-Identifier: GPL-2.0
$(call gtest,apps_rules_test,tests/unit/netd/apps_rules_test.cc userland/netd/apps/apps_rules.c,)
$(call gtest,app_status_test,tests/unit/netd/app_status_test.cc userland/netd/apps/app_status_rules.c \
	userland/netd/apps/operations/conflicts.c,)
