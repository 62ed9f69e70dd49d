# SPDX-License-Identifier: GPL-2.0
$(call gtest,image_test,tests/unit/ckpt/image_test.cc,)
