# SPDX-License-Identifier: GPL-2.0
$(call gtest,linear_test,tests/unit/cluster/membership/linear_test.cc tests/linear/linear.c,)
