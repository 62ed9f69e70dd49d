# SPDX-License-Identifier: GPL-2.0
$(call gtest,apps_rules_test,tests/unit/netd/apps_rules_test.cc userland/netd/apps/apps_rules.c,)
