/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the directories in which a server may store files without keeping them open, as name and mail servers do. */
#ifndef SSI_RUN_UNIT_WRITABLE_H
#define SSI_RUN_UNIT_WRITABLE_H

#include "userland/run/unit/properties.h"

/* Returns {PATH: true}. `seen` is NULL or from observe.h, and `facts` is from facts.h. */
json_t *unit_writable_dirs(const struct unit_source *u, json_t *seen, json_t *facts);
/* Returns {PATH: checksum} for such a set, without the files below the array `covered`. A missing directory counts as empty. */
json_t *unit_dir_contents(json_t *dirs, json_t *covered);

#endif
