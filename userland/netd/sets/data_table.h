/* SPDX-License-Identifier: GPL-2.0 */
/* The replicated table `data`: the location of each `--data` directory. */
#ifndef SSI_DATA_TABLE_H
#define SSI_DATA_TABLE_H

#include "objects.h"

extern const struct kddm_type data_type;

#endif
