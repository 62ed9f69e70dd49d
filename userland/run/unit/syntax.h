/* SPDX-License-Identifier: GPL-2.0 */
/* Turns the command lines of a unit into shell commands. */
#ifndef SSI_RUN_UNIT_SYNTAX_H
#define SSI_RUN_UNIT_SYNTAX_H

#include <jansson.h>

/*
 * Returns a shell command for the words of a command line. With `expand`, $NAME and ${NAME} are left to the
 * shell, which has the same environment. The caller frees the text.
 */
char *syntax_shell_command(json_t *words, bool expand);
/* Returns the name of the variable if the word is $NAME, which systemd splits into words, or else NULL. */
const char *syntax_split_variable(const char *word);

#endif
