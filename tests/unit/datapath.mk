# SPDX-License-Identifier: GPL-2.0
$(call gtest,datapath_state_test,tests/unit/datapath_state_test.cc userland/netd/datapath/datapath_state.c,)
$(call gtest,front_test,tests/unit/front_test.cc userland/netd/datapath/front_plan.c userland/netd/datapath/flood_rules.c,)
