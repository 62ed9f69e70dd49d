/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_LIB_CPU_H
#define SSI_LIB_CPU_H

#include <jansson.h>

/* Returns the names of this node's CPU features that user space can use, as a JSON array. */
json_t *cpu_features(void);

#endif
