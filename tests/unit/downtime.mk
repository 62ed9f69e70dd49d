# SPDX-License-Identifier: GPL-2.0
$(call gtest,downtime_test,tests/unit/netd/downtime_test.cc userland/netd/moves/estimate/downtime.c,)
