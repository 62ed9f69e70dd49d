# SPDX-License-Identifier: GPL-2.0
$(call gtest,freeze_time_test,tests/unit/netd/freeze_time_test.cc userland/netd/migration/estimate/freeze_time.c,)
