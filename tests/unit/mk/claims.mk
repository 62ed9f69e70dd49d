# SPDX-License-Identifier: GPL-2.0
$(call gtest,claims_rules_test,tests/unit/netd/claims_rules_test.cc userland/netd/claims/claims_rules.c,$(O)/asan/dip.a $(O)/asan/ssi.a)
