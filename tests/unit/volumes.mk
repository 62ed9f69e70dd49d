# SPDX-License-Identifier: GPL-2.0
$(call gtest,volume_model_test,tests/unit/netd/volume_model_test.cc userland/netd/volumes/volume_rules.c,)
