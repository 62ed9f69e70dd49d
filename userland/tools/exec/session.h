/* SPDX-License-Identifier: GPL-2.0 */
/* The client side: runs a command on several nodes at once, and presents the output and the results. */
#ifndef SSI_EXEC_SESSION_H
#define SSI_EXEC_SESSION_H

#include <jansson.h>

#include "userland/tools/exec/channel.h"

enum target_state {
	TARGET_WAITING,	   /* for a stream from netd */
	TARGET_CONNECTING, /* the command has not been sent */
	TARGET_RUNNING,
	/* The following states are final. */
	TARGET_EXITED,
	TARGET_TIMED_OUT,
	TARGET_NOT_STARTED, /* the command certainly did not run */
	TARGET_UNKNOWN,	    /* the command may have run, or may still be running */
};

enum output_mode {
	OUTPUT_LABELLED, /* print each line with the node's name */
	OUTPUT_KEPT,	 /* keep the output in the target */
	OUTPUT_RAW,	 /* pass the bytes on unchanged; for one target only */
};

struct target {
	const char *node;
	const char *const *argv; /* if NULL, only test that the node accepts commands */
	enum target_state state;
	int status;		 /* exit status, or 128 plus the signal */
	char reason[256];	 /* why the command did not succeed; "" if it did */
	struct buffer output[2]; /* stdout and stderr that have not been printed */
	bool truncated;
	struct channel channel;
	int64_t heard_ms;
};

struct session {
	struct target *targets;
	size_t n;
	enum output_mode mode;
	bool input; /* copy stdin to all commands; otherwise their input is empty */
	bool local; /* run the commands as children of this process instead of on the nodes */
	uint32_t timeout_s;
	uint32_t flags; /* START_* */
	int signal;	/* the signal that interrupted this session or an earlier one, or 0 */
};

/* ---- session.c ---- */

/* Brings each target that is TARGET_WAITING to a final state. Forwards SIGINT and SIGTERM meanwhile. */
void session_run(struct session *s);
bool target_succeeded(const struct target *t);

/* ---- output.c ---- */

/* Prints or keeps data of stream 0 (stdout) or 1 (stderr). No data means that the stream has ended. */
void output_take(struct target *t, enum output_mode mode, int stream, const char *data, size_t len);
/* Prints the kept output, once for all nodes on which it is identical. */
void output_print_grouped(const struct target *targets, size_t n);
/* Prints one error for each distinct reason. */
void output_print_failures(const struct target *targets, size_t n);
json_t *output_json(const struct target *t);

#endif
