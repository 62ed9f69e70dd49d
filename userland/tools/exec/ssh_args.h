/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parses a command line of ssh(1). Options for authentication and transport are ignored. Options that would
 * change where or as which user the command runs, or that forward connections, are obeyed or refused.
 */
#ifndef SSI_EXEC_SSH_ARGS_H
#define SSI_EXEC_SSH_ARGS_H

enum ssh_action {
	SSH_COMMAND,
	SSH_SUBSYSTEM, /* -s */
	SSH_CONFIG,    /* -G, with which git detects ssh */
	SSH_VERSION,   /* -V */
};

struct ssh_args {
	enum ssh_action action;
	char *node;   /* NULL if it is missing */
	char **words; /* the command, followed by NULL */
	bool no_input, terminal;
	char error[160];
	const char *remedy;
};

/* Modifies the strings. Returns false after setting `error` and `remedy`. */
bool ssh_args_parse(struct ssh_args *a, int argc, char **argv);

#endif
