/* SPDX-License-Identifier: GPL-2.0 */
/* Split command lines into words like a shell, with support for quotes, backslash escapes and # comments. */
#ifndef SSI_WORDS_H
#define SSI_WORDS_H

#define WORDS_MAX 4096

/* Converts the CRLF or CR line endings of a whole file to LF, in place. */
void words_unify_endings(char *text);
/*
 * Split `line` in place and return the number of words, or -1 with *why set. Unquoted shell metacharacters
 * such as $, ` and ; are rejected. Nothing is expanded, and whatever a shell would expand is rejected too.
 * *why quotes no word, because words may be secrets.
 */
int words_split(char *line, const char *words[WORDS_MAX], const char **why);
/* Like strsep() for lines, but a line continues while a quote is open or after a backslash. */
char *words_next_line(char **rest);

#endif
