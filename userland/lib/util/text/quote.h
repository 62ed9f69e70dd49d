/* SPDX-License-Identifier: GPL-2.0 */
/* Quotes the words of the commands that netssi prints. */
#ifndef SSI_QUOTE_H
#define SSI_QUOTE_H

/* Returns the word such that a shell and `netctl apply` read it literally. The caller frees the result. */
char *words_quote(const char *word);

#endif
