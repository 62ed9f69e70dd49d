/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Scratch directories for the writable layers of applications and for imports. Each is IMAGE_LAYERS/ID,
 * where ID is chosen at random for every start. A directory is garbage unless a process holds the lock on
 * its file "owner", so a crash at any point leaves nothing that a sweep does not remove.
 */
#ifndef SSI_IMAGE_LAYERS_H
#define SSI_IMAGE_LAYERS_H

#include <limits.h>

#include "userland/lib/proto/formats/layer_path.h"

#define IMAGE_UPPER "upper" /* the layer itself, which migrates like a --data directory */

struct image_scratch {
	int lock; /* -1 if nothing is claimed */
	char dir[sizeof(IMAGE_LAYERS) + 32];
};

/* Chooses a new s->dir. */
void image_scratch_name(struct image_scratch *s);
/* Creates and locks s->dir, and stores `note` in it. Children do not inherit the lock. Returns 0 or -errno. */
int image_scratch_claim(struct image_scratch *s, const char *note);
/* Turns the directory into garbage. Its name can be claimed again at once. */
void image_scratch_release(struct image_scratch *s);
/* Removes the garbage, which can take long. The calling process must not have a claim. */
void image_scratch_sweep(void);
/* Calls `fn` with the note of each claimed directory. The calling process must not have a claim. */
void image_scratch_each(void (*fn)(void *arg, const char *note), void *arg);

#endif
