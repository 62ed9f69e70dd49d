/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts a child process of netd, in a session of its own and with netd's standard error. The child is reaped,
 * but does not delay netd's shutdown. Input and output are files in memory, so neither side can block the other.
 */
#ifndef SSI_SPAWN_H
#define SSI_SPAWN_H

#include <uv.h>

#define SPAWN_OUTPUT_MAX (256 << 10)
/* The start of an environment for the operator's programs. */
#define SPAWN_BASE_ENV "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root"

enum spawn_output {
	SPAWN_LOG,     /* standard output goes to netd's log */
	SPAWN_CAPTURE, /* `done` gets the standard output */
	SPAWN_SILENT,  /* standard output and standard error are discarded */
};

struct spawn_result {
	int status;	     /* the exit status, or -1 after a signal or a timeout */
	const char *failure; /* NULL on success, or completes a sentence whose subject is the program */
	char *output;	     /* "" unless captured; the callback may modify the text */
};

struct spawn_options {
	char **argv;
	char **env;	   /* NULL: netd's environment */
	const char *input; /* the text on standard input */
	int input_fd;	   /* without `input`; 0: /dev/null */
	enum spawn_output output;
	unsigned int limit_ms; /* the process group is killed after this time; 0: no limit */
	/* Optional. Called once from the event loop, unless spawn_child_process() fails or the child is abandoned. */
	void (*done)(void *arg, const struct spawn_result *result);
	void *arg;
	int third_fd;  /* becomes descriptor 3; 0: none */
	char *setting; /* without `env`: a "NAME=VALUE" in addition to netd's environment, or NULL */
};

struct child;

/* Returns 0 or -errno. `out` may be NULL; *out is valid until `done` is called. */
int spawn_child_process(uv_loop_t *loop, const struct spawn_options *s, struct child **out);
/* Sends SIGTERM, and does not call `done`. *child may be NULL, and is set to NULL. */
void spawn_terminate_and_forget_child(struct child **child);

#endif
