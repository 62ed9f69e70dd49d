# SPDX-License-Identifier: GPL-2.0
$(call gtest,input_test,tests/unit/lib/input_test.cc userland/run/system/env_file.c userland/tools/exec/ssh_args.c,$(O)/asan/ssi.a -ljansson)
