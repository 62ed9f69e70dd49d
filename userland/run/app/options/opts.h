/* SPDX-License-Identifier: GPL-2.0 */
/* Options of ssi-run. They also form the application description that is sent to other nodes. */
#ifndef SSI_RUN_OPTS_H
#define SSI_RUN_OPTS_H

#include <jansson.h>
#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/lib/proto/options/option_limits.h"
#include "userland/run/app/options/health_spec.h"
#include "userland/run/image/options.h"

#define OPTS_NODE_AUTO "auto"

struct run_opts {
	char name[OPTS_NAME_MAX + 1];
	const char *given_name; /* --name, or NULL */
	const char *user;	/* NULL: keep the current user */
	uid_t uid;
	gid_t gid;
	char *groups; /* supplementary GIDs, such as "4,24"; NULL: keep the current user */
	char *home, *shell;
	char localhost[OPTS_NAME_MAX + 1];   /* --home; "" for the node where it first starts */
	char former_home[OPTS_NAME_MAX + 1]; /* the home node before the restart */
	char hostname[HOST_NAME_MAX + 1];    /* --hostname; "" for that of the current node */
	bool share;			     /* --share: load-balanced ports; the name becomes NAME@NODE */
	bool by_client;			     /* --affinity client */
	int weight;			     /* --weight, or the value that `netctl weight` set later */
	bool detach, ipc_host, source_node, calls_all, supervisor;
	enum local_tcp local_tcp;
	char **data; /* absolute paths, NULL-terminated */
	int n_data;
	/*
	 * Node that has the --data directories while the application does not run there yet, or "" for this
	 * node. See start_at_data.c.
	 */
	char data_node[64];
	char node[OPTS_NAME_MAX + 1]; /* --node; "" for this node, or for any node if this is a job */
	bool job;
	bool queued; /* --queued, for libdrmaa: once the job is queued, write a NUL to stderr and use fd 3 instead */
	json_t *settings;    /* see settings.h; may be NULL */
	json_t *unit_limits; /* in the same format, the limits of the unit that runs ssi-run; may be NULL */
	json_t *rules;	     /* see lib/proto/options/app_rules.h; NULL if a checkpoint has none */
	json_t *written; /* see app/written/written.h; before the start, that of the earlier run; may be NULL */
	char **options; /* the words of the command line before CMD */
	int n_options;
	char **cmd; /* NULL-terminated */
	char cwd[PATH_MAX];
	struct health_spec health;
	struct image_options image_options; /* env, env_files and workdir also apply without an image */
	json_t *image; /* see image/description.h; NULL without an image, and until the start record is read */
	bool again;    /* restarted by its supervisor: see restart.h */
	uint64_t exited_ms; /* for a restart: the Unix time at which the previous run ended */
	bool service;	    /* an instance of a service: netd restarts it; see lib/proto/options/service.h */
	json_int_t generation; /* of the service, or 0 */
	bool remote;	       /* started for an ssi-run on another node: see remote.h */
	bool follows;	       /* set by netd: the user has named the home */
};

enum opts_result {
	OPTS_RUN,	   /* start the application */
	OPTS_DONE,	   /* help or version was printed: exit 0 */
	OPTS_ERROR,	   /* an error was printed: exit 125 */
	OPTS_NOT_FOUND,	   /* exit 127 */
	OPTS_NOT_RUNNABLE, /* exit 126 */
};

enum opts_result opts_parse(struct run_opts *o, int argc, char **argv);
/*
 * Checks the --data directories and makes their paths absolute. With --node, opts_parse() leaves this to the
 * caller. Returns 0, or -1 after printing an error.
 */
int opts_resolve_data(struct run_opts *o);
/* Takes over `dir`. */
void opts_append_data(struct run_opts *o, char *dir);
/* Returns the number of --data directories, which excludes the writable layer of an image. */
static inline int opts_n_volumes(const struct run_opts *o)
{
	return o->n_data - (o->image != nullptr);
}
/*
 * Searches for `cmd` like execvp(3). Returns 0 if it is executable, 126 if it is not, or 127 if it is not
 * found.
 */
int opts_find_command(const char *cmd);
/* Returns the fields of the hello that describe the options, and its "flags" alone. */
json_t *opts_to_json(const struct run_opts *o);
json_t *opts_to_flags(const struct run_opts *o);
/* Loads the options from the hello of the application's previous supervisor. Returns 0 or -EPROTO. */
int opts_from_json(struct run_opts *o, json_t *desc);

#endif
