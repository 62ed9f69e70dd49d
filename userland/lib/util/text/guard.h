/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Escapes everything that a program prints to stdout and stderr (escape.h), except for tabs and newlines. A
 * command therefore cannot pass on the control characters of foreign text, however it prints that text.
 */
#ifndef SSI_GUARD_H
#define SSI_GUARD_H

#include <jansson.h>

/* Replaces stdout and stderr. Call before any output. */
void guard_streams(void);
/* Restores the streams that are not terminals, for output that another program must receive unchanged. */
void guard_release_pipes(void);
/* Returns text that prints as the program's own control sequence. The caller frees it. */
char *guard_own(const char *sequence);
/* Returns the text as a guarded stream would write it. The caller frees it. */
char *guard_text(const char *text);
/*
 * A stream cannot tell a foreign newline from the end of a row, so this escapes the strings in a reply that will be
 * printed as text. A service's definition and a unit's translation stay exact, because commands send them back.
 */
void guard_reply(json_t *reply);

#endif
