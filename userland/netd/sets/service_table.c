// SPDX-License-Identifier: GPL-2.0
/* The rules of the table `services`; see service_table.h. */
#include "service_table.h"

const struct kddm_type services_type = {
	.id = OBJECT_SERVICES,
	.name = "services",
	.level = LEVEL_0_3,
};
