/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The named pipes that ssi-streams knows on this node. A named pipe is where its reader runs. Every other node has an *inlet*
 * at its path, which ssi-streams reads and relays to the pipe (session.h). See "Named pipes" in ../README.md.
 */
#ifndef SSI_STREAMS_NAMED_PIPE_H
#define SSI_STREAMS_NAMED_PIPE_H

#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/pipe/pipe_job.h"
#include "userland/streams/unix/pipe/pipe_path.h"
#include "userland/streams/unix/pipe/retained.h"

constexpr size_t NAMED_PIPE_SIZE_MAX = 1 << 20; /* a larger pipe needs CAP_SYS_RESOURCE */

/* A sequence number of a session. */
struct pipe_position {
	uint64_t session, at;
};

enum named_move { NAMED_SETTLED, NAMED_LEAVES, NAMED_ARRIVES };

struct named_pipe {
	LIST_ENTRY(named_pipe) entry;
	struct map_entry by_inode;
	uint64_t id; /* the same for a pipe and its inlets; 0 if it may become the inlet of any pipe */
	char home[STREAMS_NODE_MAX];
	char reader[STREAMS_APP_MAX]; /* "" for a program outside the applications, or if it is unknown */
	char node[STREAMS_NODE_MAX];  /* on which the reader was last */
	bool is_inlet, is_read;
	bool reopens; /* the reader waits in open(), and may do so again for each writer */
	struct retained retained;

	/* ---- the file ---- */
	struct pipe_file file;
	uid_t owner; /* when it was found */
	char path[STREAMS_NAME_MAX + 1];
	char view[STREAMS_APP_MAX]; /* the application in whose mount namespace the path is, or "" for the node's */
	json_t *modes;		    /* see pipe_path.h; owned */
	bool is_gone;		    /* the path no longer leads to the file */
	bool is_removed; /* a program has done that while the file was the pipe, so the inlets must go too */
	bool has_lost_cover; /* the file was in a cover, which has ended with the home's last application on this node */
	bool is_offered; /* other nodes may provide the path */
	bool owns_file;
	bool is_early;	    /* the inlet was created for an application that has not arrived yet */
	bool is_claimed;    /* the application that is leaving has created the file */
	int64_t needed_ms;  /* when there was last a reason to keep it */
	uint64_t scan;	    /* the last one that has found a reader; see names/pipe_readers.h */
	int64_t written_ms; /* when a scan has last found a write end */

	size_t own_size, enlarged_size; /* 0 unless ssi-streams has enlarged the pipe */

	/* ---- an inlet ---- */
	int fd;			    /* its read end, or -1 while writers must find no reader */
	int watch;		    /* its inotify watch, or -1 */
	struct pipe_job *job;	    /* looks for a writer */
	bool is_due;		    /* it may have a new writer */
	int64_t refuses_ms;	    /* until then, a list that names a reader is out of date */
	struct endpoint *session;   /* the endpoint that reads it, or NULL */
	struct pipe_position after; /* the end of the previous session, unless all its data has arrived */
	bool is_marked;	 /* the endpoints have all data that the current flush awaits; see flush.h */
	int64_t urge_ms; /* when that flush next sends FRAME_QUIESCE */

	/* ---- while the reader migrates ---- */
	enum named_move move;
	bool is_taken; /* the application that is leaving has handed over a descriptor of it */
	struct bytes unread;
	bool has_hangup; /* the last writer has left since the reader opened the pipe */
};

LIST_HEAD(named_pipes, named_pipe);
extern struct named_pipes named_pipes;

/* `file` is a descriptor of the pipe. `app`, which may be "", has `path` in the mount namespace of its process `pid`. */
struct named_pipe *named_pipe_new(int file, const char *path, const char *home, const char *app, pid_t pid);
/* Return the known pipe, or a new one of the home of `app` if other nodes may provide its path and its owner has not too many, or NULL. */
struct named_pipe *named_pipe_discover(int file, const char *app);
/* The same for a pipe that may have no reader. The home lists it from now on, with `app` if that is a visitor. */
struct named_pipe *named_pipe_note_unread(int file, const char *app);
/* Return the number of the user's pipes that have their path and are no inlets, or only of those without a reader. */
size_t named_pipes_count(uid_t owner, bool only_unread);
/* It must have no endpoints. */
void named_pipe_free(struct named_pipe *p);
struct named_pipe *named_pipe_find(struct pipe_file file);
/* Return an ID for a pipe that has had none. */
uint64_t named_pipe_new_id(const struct named_pipe *p);
/* Return an O_PATH descriptor, or a negative number. */
int named_pipe_open(const struct named_pipe *p);
/* Return the process for pipe_path.h, or -1 if the application `view` has left. */
pid_t named_pipe_viewer(const struct named_pipe *p);
/* Update `is_gone`, and the modes unless it is an inlet. */
void named_pipe_check_path(struct named_pipe *p);
void named_pipes_check_paths(void);
/* Run a job on the pipe, and wait for it. It takes ownership of the call's data. */
void named_pipe_run(const struct named_pipe *p, ssize_t (*run)(struct pipe_call *c), struct pipe_call call);
/* The same for a job that writes `data`, for which the pipe may have to grow. */
void named_pipe_add_data(struct named_pipe *p, ssize_t (*run)(struct pipe_call *c), struct bytes data);
/* Give an enlarged pipe its own size again, if its contents allow that. */
void named_pipe_shrink(struct named_pipe *p);

/* Iterate over the endpoints on the file. `after` is NULL at first. */
struct endpoint *named_pipe_next(const struct named_pipe *p, const struct endpoint *after);
#define named_pipe_each_endpoint(h, p) for (struct endpoint *h = nullptr; (h = named_pipe_next(p, h));)

/* Describe the pipe to another node: {"id", "read", "reopens", "removed", "app", "node", "modes"}. */
json_t *named_pipe_describe(const struct named_pipe *p);
/* Take over such a description. */
void named_pipe_follow(struct named_pipe *p, json_t *description);
/*
 * Find or create the file for a description at `path`, as the process `pid` of `app` sees it. Return NULL if the path is
 * unusable or another program reads it. The result may be another pipe of this home.
 */
struct named_pipe *named_pipe_provide(const char *path, const char *home, json_t *description,
				      const char *app, pid_t pid);
/* Put a new inlet for a description in place of the file, which its users keep. Return NULL on failure. */
struct named_pipe *named_pipe_replace(struct named_pipe *p, json_t *description, const char *app, pid_t pid);
/* Does the path lead to a listed pipe of this node's home, which therefore must not become an inlet of the other `home`? */
bool named_pipe_is_nodes_own(pid_t pid, const char *path, const char *home);
/* Handle STREAMS_HAS_PIPE. */
bool named_pipe_belongs_to(const char *home, const struct streams_name *name);

#endif
