/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The copy that a shadow keeps of a data directory. Until a takeover, its staging directory is DIR.netssi-shadow-ID,
 * which the steps of data_place.h ignore. A note in SHADOW_COPIES names DIR, and is locked while the copy is in use.
 */
#ifndef SSI_SHADOW_COPY_H
#define SSI_SHADOW_COPY_H

#include <stdbool.h>

#define SHADOW_COPIES "/var/lib/netssi/shadow-copies"

struct shadow_copy {
	char tag[24]; /* "shadow-ID", which is also the name of the note */
};

/* The copy lasts until this process exits. Returns 0 or -errno, and the fds as data_copy_make_tagged() does. */
int shadow_copy_make(struct shadow_copy *c, const char *dir, int *copy, int *spare);
/* Turns the copy into the staging copy of a migration. Returns 0 or -errno. */
int shadow_copy_stage(const struct shadow_copy *c, const char *dir);
bool shadow_copy_exists(const char *dir);
/* Deletes the copies that are no longer in use, which may be slow. */
void shadow_copies_sweep(void);

#endif
