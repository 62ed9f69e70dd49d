/* SPDX-License-Identifier: GPL-2.0 */
/* The values of the setting `streams`, which decides whose localhost a migrated application uses. */
#ifndef SSI_STREAMS_MODE_H
#define SSI_STREAMS_MODE_H

#include <string.h>

enum streams_mode {
	STREAMS_AUTO,	/* its home's */
	STREAMS_FOLLOW, /* means auto; older releases have stored it */
	STREAMS_STAY,	/* its current node's; nothing is relayed */
};

static const char *const streams_mode_names[] = {"auto", "follow", "stay", nullptr};

/* Returns the mode with this name, or -1. `name` may be NULL. */
static inline int streams_mode_named(const char *name)
{
	for (int i = 0; name && streams_mode_names[i]; i++)
		if (strcmp(name, streams_mode_names[i]) == 0)
			return i;
	return -1;
}

#endif
