// SPDX-License-Identifier: GPL-2.0
/* The rules of the table `data`; see data_table.h. */
#include "data_table.h"

const struct kddm_type data_type = {
	.id = OBJECT_DATA,
	.name = "data",
	.level = LEVEL_0_3,
};
