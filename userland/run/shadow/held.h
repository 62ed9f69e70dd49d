/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the sweep of the file store away from a shadow's program files. */
#ifndef SSI_RUN_SHADOW_HELD_H
#define SSI_RUN_SHADOW_HELD_H

#include <jansson.h>

/* `paths` is an array or an object of strings. A file that does not exist yet is ignored. */
void held_add(json_t *paths);
/* Releases the files that neither the confirmed round nor a later one needs. */
void held_count_round(void);
void held_release_all(void);

#endif
