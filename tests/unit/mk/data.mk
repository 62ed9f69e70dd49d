# SPDX-License-Identifier: GPL-2.0
$(call gtest,data_model_test,tests/unit/netd/data_model_test.cc userland/netd/tables/records/data_record.c \
	userland/netd/apps/data/data_task.c,)
