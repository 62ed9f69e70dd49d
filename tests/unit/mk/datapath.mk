# SPDX-License-Identifier: GPL-2.0
$(call gtest,datapath_state_test,tests/unit/steer/datapath_state_test.cc userland/netd/datapath/datapath_state.c,)
$(call gtest,director_test,tests/unit/steer/director_test.cc userland/netd/datapath/director/director_plan.c \
	userland/netd/datapath/director/flood_rules.c,)
$(call gtest,serve_test,tests/unit/steer/serve_test.cc userland/netd/datapath/serve/serve_rules.c,)
