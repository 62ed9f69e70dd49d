/* SPDX-License-Identifier: GPL-2.0 */
/* The UNIX sockets of the applications that run on this node but have another home, as their supervisors report them. */
#ifndef SSI_STREAMS_VISITORS_H
#define SSI_STREAMS_VISITORS_H

#include <jansson.h>
#include <sys/queue.h>

#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/proto/relay/streams.h"

struct visitor {
	LIST_ENTRY(visitor) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX];
	json_t *list;	  /* see ckpt/external/own_sockets.h */
	json_t *others;	  /* the set OWN_SOCKETS_OTHERS of its report, or NULL */
	json_t *unlisted; /* the set OWN_SOCKETS_UNLISTED of its report, or NULL */
	json_t *edits;	  /* those of its home that have been tried (edits.h), or NULL */
	json_t *renamed;  /* the new path for each old one of the latest edits, or NULL */
	uint64_t cgroup;
	char per_node[PER_NODE_TEXT_MAX + 1]; /* its option --per-node */
	bool has_reported;
	uint64_t told; /* a hash of what its supervisor was last sent, or 0 */
};

LIST_HEAD(visitors, visitor);
extern struct visitors visitors;

/* The application has registered with STREAMS_GUEST. Return 0. */
int visitor_begin(const char *app, int cgroup);
struct visitor *visitor_find(const char *app);
void visitor_forget(const char *app);
bool visitor_has_reported(const char *app);
/* Does the application itself have an open socket with this key? */
bool visitor_has(const struct visitor *v, const char *key);

/* Return the number by which the BPF programs of aliases.h know the application. */
static inline uint32_t visitor_scope(const struct visitor *v)
{
	return (uint32_t)v->cgroup;
}

/* Handle STREAMS_SERVES. `file` may be -1. Return 0 or -errno. */
int visitor_report(const char *app, int file);
/* Note a socket with which the application has arrived, until its supervisor reports the whole list. */
void visitor_arrived(const char *app, const struct streams_name *name, int sock);
/* Return a number that changes when a listed file is renamed, linked or given another mode, or may have got a symlink. */
uint64_t visitors_stamp(void);

/*
 * Copy the sockets of `old` that `list` lacks to it as false, if their files still exist for process `pid`. Clients are then
 * refused instead of missing the path.
 */
void list_keep_closed(json_t *list, json_t *old, int pid);

#endif
