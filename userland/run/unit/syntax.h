/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of systemd's syntax that systemd does not resolve for its clients. */
#ifndef SSI_RUN_UNIT_SYNTAX_H
#define SSI_RUN_UNIT_SYNTAX_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

/*
 * Adds the KEY=VALUE lines of a unit file or an EnvironmentFile= to the object, with the quoting rules of the
 * latter. Skips the section [Install]. A value that is not UTF-8 becomes null.
 */
void syntax_read_assignments(FILE *file, json_t *into);
/*
 * Returns a shell command for the words of a command line. With `expand`, $NAME and ${NAME} are left to the
 * shell, which has the same environment. The caller frees the text.
 */
char *syntax_shell_command(json_t *words, bool expand);
/* Returns the name of the variable if the word is $NAME, which systemd splits into words, or else NULL. */
const char *syntax_split_variable(const char *word);

#endif
