/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cleans up text that users type or paste, ignoring what editors, web pages and shells add. The functions
 * work in place and return pointers into their input.
 */
#ifndef SSI_TYPED_H
#define SSI_TYPED_H

/* Strips spaces, tabs, CR and LF from both ends. */
char *typed_trim(char *text);
/* Returns an error message if `word` contains look-alike or invisible characters, or NULL. */
const char *typed_odd(const char *word);
/* Returns the value without quotes and without a trailing # comment. On error returns NULL and sets *why. */
char *typed_value(char *text, const char **why);
/*
 * Removes whitespace, quotes and comments from a secret, so that a line-wrapped or quoted copy is accepted.
 */
void typed_secret(char *text);

#endif
