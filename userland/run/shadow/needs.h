/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remembers what the newest round and the last confirmed one require of the shadow's node, so that netd can check them
 * there. A function that returns a text returns the reason to skip the round, or NULL.
 */
#ifndef SSI_RUN_SHADOW_NEEDS_H
#define SSI_RUN_SHADOW_NEEDS_H

#include "userland/lib/proto/messages/message.h"

/* Call after the dump, while the processes are frozen. `bytes` is as in round_needs. */
const char *needs_begin_round(uint64_t bytes);
/* Adds the paths of the program files to the images. Sets *is_outdated if the round requires a new `order`. */
const char *needs_approve(const struct round_approval *approval, const struct shadow_request *order,
			  bool *is_outdated);
void needs_confirm(void);
void needs_forget(void);
/* Return a round_needs. The second function returns NULL without a confirmed round. */
json_t *needs_of_newest(void);
json_t *needs_of_confirmed(void);
/* Returns the borrowed notes of the confirmed round, or NULL. */
json_t *needs_notes(void);

#endif
