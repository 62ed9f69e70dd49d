/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Dump and restore jobs. dump.c and restore.c list the steps of each in order.
 *
 * A job runs in a separate worker process. The worker is inside the application's PID and mount namespaces,
 * so those are not dumped, and has a PID well clear of the application's. It is outside the application's
 * IPC namespace, so that one is dumped. Jobs block and report progress through `reached`. outside.h
 * describes what the supervisor does in the meantime.
 */
#ifndef SSI_CKPT_JOB_H
#define SSI_CKPT_JOB_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/lib/util/json/error_kind.h"

#define CKPT_ERROR_MAX 1024

/*
 * Where TCP connections are saved: in CRIU's images, in a separate file written by ssi_core, or not at all.
 */
enum ckpt_tcp { CKPT_TCP_IMAGES, CKPT_TCP_MODULE, CKPT_TCP_CLOSED };

/* Points at which a job reports progress or waits for permission to continue. */
enum ckpt_point {
	CKPT_PREPARED,	/* restore: only the start of CRIU remains; the callback must not wait */
	CKPT_READY,	/* CRIU has started and changed nothing yet; a restore is waiting for images */
	CKPT_FROZEN,	/* dump: all processes are frozen; the callback must not wait */
	CKPT_WRITTEN,	/* pre-copy: memory is written, and CRIU's parasite code has been removed */
	CKPT_UNPACKED,	/* restore: the data directories are staged and must now be swapped in */
	CKPT_HELD,	/* the dump or restore is complete, and the processes are frozen */
	CKPT_COULD_RUN, /* restore: the last connections are activated when the callback returns */
	CKPT_FAILED,	/* restore: a step after CKPT_HELD has failed; the callback must keep CRIU waiting */
	CKPT_RESUMES,	/* restore: the callback hands the streams over, and then the processes resume */
	CKPT_RUNS,	/* restore: the processes are running */
};

struct ckpt_stdio_pipe_replacement {
	uint64_t inode; /* inode at dump time */
	int fd;		/* replacement pipe */
};

/* All pointers are borrowed. */
struct ckpt_job {
	const char *criu;     /* CRIU executable; searched in PATH if it has no '/' */
	const char *preload;  /* path of ssi-adopt.so; see ckpt/preload */
	bool any_criu;	      /* the job is a self-test, which may use an untested CRIU */
	const char *streams;  /* the application's name in ssi-streams (lib/proto/relay/streams.h), or NULL */
	const char *dir;      /* directory for the images and CRIU's log */
	const char *parent;   /* dump: previous images, relative to dir, for an incremental dump; or NULL */
	char *const *data;    /* NULL-terminated list of data directories */
	const char *per_node; /* restore: the option --per-node, or NULL */
	bool copy_data;	      /* copy them; if false, the target already has them */
	bool data_stream;  /* source: they are copied by a stream (datastream/stream.h), not in the images */
	json_t *temporary; /* dump: the staging directories of files/runfiles_stream.h, or NULL */
	unsigned int rounds; /* number of preceding pre-copy iterations */
	pid_t init;	     /* the application's first process */
	pid_t root;	     /* root of the images: init, or its child if the target starts its own init */
	enum ckpt_tcp tcp;
	bool shadow;	   /* a round of a shadow, or its restore */
	bool repeats;	   /* restore: the processes may have run on after this dump */
	bool own_ipc;	   /* the application has a private IPC namespace and /dev/shm */
	bool fresh_ipc;	   /* dump: the restore will use a fresh IPC namespace */
	bool fastpath;	   /* dump: hide connections from CRIU; see fastpath.h */
	bool workers;	   /* dump: hide worker processes from CRIU; see workers/workers.h */
	bool fast_relayed; /* dump: also hide the connections that ssi-streams relays */
	/* -1, or in a dump the socket to the tracker, and in a restore the memory stream; see tracker.h */
	int memory;
	unsigned int flags_reader; /* dump: for memory_tracker_pass_flags_reader_to_criu() */
	unsigned int aio_counter;  /* dump, pre-copy: for aio_set_bpf_counter_program() */
	int lo_block;	  /* dump: fd that controls the loopback block (lib/bpf/network/lo_block.h) */
	bool plain_fds;	  /* dump: ckpt_events_need_fds() was false */
	json_t *external; /* dump: array of CRIU's keys for external files, or NULL */
	json_t *watched;  /* set by a dump: paths for CRIU's search; see root/watches.h */
	json_t *executed; /* restore: see root/cache.h; may be NULL */
	json_t *program;  /* restore: {name: path} of files that have another path here, or NULL */
	struct ckpt_stdio_pipe_replacement pipes[3]; /* restore: replacements for the stdio pipes */
	/*
	 * Returns 0 to continue. Any other value aborts the job: dumped processes resume, and restored
	 * processes are killed.
	 */
	int (*reached)(struct ckpt_job *j, enum ckpt_point at);
	/* Results. */
	int criu_socket;      /* from CKPT_HELD on: connected to CRIU, and hangs up when it exits */
	int64_t frozen_at_ms; /* dump: CLOCK_REALTIME at the start of the freeze */
	uint64_t memory_before, memory_frozen,
		memory_compared; /* dump: as in struct memory_tracker_byte_totals */
	bool needs_all; /* dump: failed because init or the IPC namespace was omitted; retry with both */
	/* error message, including CRIU's errors; "" if `reached` aborted the job */
	char error[CKPT_ERROR_MAX];
	enum error_kind kind; /* of `error`, if the returned errno does not tell */
};

/*
 * Both return 0, or -errno with a message in j->error. -ECANCELED means that `reached` or a check of the
 * processes aborted the job.
 */
int ckpt_dump_app(struct ckpt_job *j);
int ckpt_restore_app(struct ckpt_job *j);
/*
 * Writes one pre-copy iteration. If `memory` is set, which requires ckpt_can_track_dirty(), dumps the memory
 * and clears the soft-dirty bits; the processes pause only briefly. Also writes the changes to the data
 * directories since the previous iteration, whose listing is in `base`. Returns 0, or -errno with a message
 * in j->error.
 */
int ckpt_write_precopy_round(struct ckpt_job *j, const char *base, bool memory);
/*
 * On the target, applies the data directory changes of iterations j->rounds + 1 to `upto` to the staging
 * copies. Errors are as above.
 */
int ckpt_apply_precopy_data_dir_changes(struct ckpt_job *j, unsigned int upto);
/*
 * Called from `reached` during a restore. Waits until `fd` is readable. Returns -ECHILD with a message in
 * j->error if CRIU or a restored process exits first.
 */
int ckpt_restore_wait_for_fd_or_exit(struct ckpt_job *j, int fd);

/*
 * Returns true if the application can be restored as the process tree below `cmd`, without its first
 * process `init`. That is impossible once init has adopted an orphan. PIDs are as seen in the caller's
 * /proc.
 */
bool ckpt_can_omit_init_process(const pid_t *pids, pid_t init, pid_t cmd);

/* The tmpfs of the directories that cover the node's in /run. A home's applications on a node share it, unless they have a sandbox. */
#define HOME_NAMES_TMPFS "/run/netssi/names"
#define HOME_NAMES_APPS	 "apps"	      /* in that tmpfs; it has one directory for each application */
#define HOME_LIST	 "home-names" /* external/home_list.h; in that directory and in the image directory */

#endif
