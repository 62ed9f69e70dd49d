# SPDX-License-Identifier: GPL-2.0
$(call gtest,services_test,tests/unit/netd/services_test.cc userland/netd/services/instance_rules.c,)
