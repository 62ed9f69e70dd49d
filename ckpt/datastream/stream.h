/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Streams data directories into their staging copies on the target of a migration. The sender keeps an index of
 * the target's copy (tree.h) and tracks the changes to the original (changes.c). Each pass sends the records
 * (format.h) that make the two equal again. Neither side stores file contents.
 *
 * The functions block, and those that return int return 0 or -errno with a message in `error`. After an error,
 * a sender can only be freed.
 */
#ifndef SSI_DATASTREAM_H
#define SSI_DATASTREAM_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"
#include "ckpt/memory/source/settle.h"

/* ---- source ---- */

/* Without tracking, a file counts as changing for this long, because a file system may report a cached ctime. */
#define DATA_SLOW_WRITE_S 120

enum data_tracking {
	DATA_TRACKS_NOTHING, /* each pass walks the directory, and compares the files that have changed recently */
	DATA_TRACKS_CALLS,    /* each pass compares the files that have a shared, writable mapping */
	DATA_TRACKS_MAPPINGS, /* the writes through such mappings are tracked too */
};

enum data_tracking data_dir_get_change_tracking_method(const char *dir, long fs_type);

struct data_transfer_stats {
	uint64_t sent;		   /* bytes on the stream so far */
	uint64_t left;		   /* bytes that are known to have changed since they were sent */
	uint64_t changed;	   /* bytes that have changed so far, counting repetitions */
	uint64_t summed, examined; /* bytes that were compared so far, and names that were looked up */
	/* The work that even a pass without changes has to do: */
	uint64_t compared; /* bytes that it reads */
	uint64_t walked;   /* entries that it examines */
};

struct data_sender_config {
	char *const *dirs;    /* NULL-terminated */
	const char *cgroup;   /* the path of the application's cgroup; NULL disables the tracking */
	pid_t *(*pids)(void); /* returns the application's processes, 0-terminated, for free() */
	void (*progress)(
		const struct data_transfer_stats *stats); /* called a few times a second during a long pass */
	bool (*settle_aio)(const pid_t *pids, enum aio_patience patience); /* may be NULL without `cgroup` */
	bool one_way; /* for a shadow: the sender gets no replies, and keeps the checksums of the copy */
	unsigned int partial; /* so many directories at the end of `dirs` send only the selected paths */
};

enum data_pass {
	DATA_PASS_ROUND,  /* a pre-copy iteration; the target then flushes its copy to disk */
	DATA_PASS_FOLLOW, /* sends only tracked changes, so that it ends quickly when the freeze begins */
	DATA_PASS_FROZEN, /* the application is frozen, but CRIU may still create links */
	DATA_PASS_LAST,	  /* follows DATA_PASS_FROZEN; afterwards the copy is complete */
};

struct data_stream_sender;

/* Returns NULL after an error. The sender owns `stream`. */
struct data_stream_sender *data_sender_new(const struct data_sender_config *source, int stream,
					   char error[CKPT_ERROR_MAX]);
void data_sender_free(struct data_stream_sender *s);
/* Adds the keys of `paths` and their parents to the selection. A selected file remains in the stream if it is renamed. */
void data_sender_select_paths(struct data_stream_sender *s, json_t *paths);
/* Reads the kernel's reports. Call it every DATA_COLLECT_MS between passes, or they may overflow. */
#define DATA_COLLECT_MS 10
void data_sender_collect_file_changes(struct data_stream_sender *s);
/* Call before a round, so that it includes the AIO writes so far even if the program always has some in flight. */
void data_sender_wait_for_aio_writes(struct data_stream_sender *s, enum aio_patience patience);
int data_sender_run_sync_pass(struct data_stream_sender *s, enum data_pass pass, char error[CKPT_ERROR_MAX]);
/* Ends the transfer after the last pass. With `verify`, both nodes first read and compare all of their copy. */
int data_sender_finish_transfer(struct data_stream_sender *s, bool verify, char error[CKPT_ERROR_MAX]);
/*
 * A one-way sender calls this instead of DATA_PASS_LAST and the above, and can then make further rounds. That also holds
 * after -EBUSY, which means that the files have kept changing.
 */
int data_sender_finish_round(struct data_stream_sender *s, bool verify, char error[CKPT_ERROR_MAX]);
/* Call if the round was not finished, or if the application was thawed before that. */
void data_sender_abort_round(struct data_stream_sender *s);
/* Writes the record that ends a one-way stream. Returns 0 or -errno. */
int data_stream_write_end(int fd);
struct data_transfer_stats data_sender_get_transfer_stats(const struct data_stream_sender *s);

/* ---- target ---- */

/* The fds are directories, which the receiver borrows. */
struct data_receiver_target_dir {
	const char *name;
	int copy;  /* empty at first */
	int spare; /* empty, and on the same file system; holds entries in the middle of a rename */
	int old;   /* an older copy that is only read, or -1 */
};

/* Applies the records of `stream`, and closes it. `complete` is called before the sender learns of success. */
int data_stream_receive_directories(const struct data_receiver_target_dir *targets, unsigned int n,
				    int stream, void (*complete)(void), char error[CKPT_ERROR_MAX]);
/* Sends the message to the sender instead, and waits until the sender has closed the stream. */
void data_stream_refuse_with_error(int stream, const char *error);

#endif
