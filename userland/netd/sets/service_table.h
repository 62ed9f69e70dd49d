/* SPDX-License-Identifier: GPL-2.0 */
/* The replicated table `services`: the definitions of services. */
#ifndef SSI_SERVICE_TABLE_H
#define SSI_SERVICE_TABLE_H

#include "objects.h"

extern const struct kddm_type services_type;

#endif
