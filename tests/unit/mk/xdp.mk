# SPDX-License-Identifier: GPL-2.0
$(call gtest,xdp_rules_test,tests/unit/steer/xdp_rules_test.cc userland/netd/datapath/vips/xdp_rules.c,)
