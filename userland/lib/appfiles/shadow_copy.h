/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The copy that a shadow keeps of a data directory. Until a takeover, its staging directory is DIR.netssi-shadow-ID,
 * which the steps of data_place.h ignore. A note in SHADOW_COPIES names DIR, and is locked while the copy is in use.
 *
 * A copy that has had a complete round is spared, because it may be the only one that has survived. No sweep deletes it
 * until netd has released it (netd/apps/data/data_shadows.c).
 */
#ifndef SSI_SHADOW_COPY_H
#define SSI_SHADOW_COPY_H

#include <limits.h>
#include <stdint.h>

#define SHADOW_COPIES "/var/lib/netssi/shadow-copies"

struct shadow_copy {
	char tag[24]; /* "shadow-ID", which is also the name of the note */
};

/* A spared copy that is no longer in use. */
struct spared_copy {
	struct shadow_copy copy;
	char app[NAME_MAX + 1], dir[PATH_MAX];
	uint64_t round_ms; /* Unix time of its last round */
};

/* The copy is in use until this process exits. Returns 0 or -errno, and the fds as data_copy_make_tagged() does. */
int shadow_copy_make(struct shadow_copy *c, const char *app, const char *dir, int *copy, int *spare);
/* Turns the copy into the staging copy of a migration. Returns 0 or -errno. */
int shadow_copy_stage(const struct shadow_copy *c, const char *dir);
bool shadow_copy_exists(const char *dir);
/* Deletes the copies that are neither in use nor spared, which may be slow. */
void shadow_copies_sweep(void);

/* Records that the copies of `app` have a complete round, which began at the Unix time `round_ms`. */
void shadow_copies_spare(const char *app, uint64_t round_ms);
/* Releases the spared copies of `app`, which is known to run on another node with its own copy. */
void shadow_copies_release(const char *app);
void shadow_copy_release(const struct shadow_copy *c);
void shadow_copies_for_each_spared(void (*fn)(void *arg, const struct spared_copy *s), void *arg);

#endif
