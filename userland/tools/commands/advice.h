/* SPDX-License-Identifier: GPL-2.0 */
/* Advice for a user who has typed another tool's command, or the name of another kind of object. */
#ifndef SSI_ADVICE_H
#define SSI_ADVICE_H

#include "userland/tools/netctl.h"

/* Returns netssi's equivalent of a command of one or two words, or NULL. */
const char *advice_equivalent(const char *command);
/* Returns true for Docker's "-p PORT[:PORT]", which must not be taken for --pretty. `next` may be NULL. */
bool advice_is_publish(const char *word, const char *next);
/* If the command fails, its error will say which argument names another kind of object. */
void advice_watch(const struct netctl *c);

#endif
