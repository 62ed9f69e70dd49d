/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interface of the sender.
 *
 *   send.c     the passes
 *   names.c    makes the names of the target's copy equal to the original's
 *   content.c  the same for the content and attributes of an inode
 *   changes.c  learns which names and inodes have changed
 *   mappings.c, aio_writes.c  the same for shared mappings and for Linux AIO
 *   wire.c     writes records and reads the replies
 *   verify.c   the checking mode
 *
 * Functions that return int return 0 or -errno.
 */
#ifndef SSI_DATASTREAM_SENDER_H
#define SSI_DATASTREAM_SENDER_H

#include "bpf/migrate/file_writes.h"
#include "ckpt/datastream/file.h"
#include "ckpt/datastream/stream.h"
#include "ckpt/datastream/tree.h"

#define WIRE_BUFFER (RECORD_PAYLOAD_MAX + RECORD_CHUNK)

struct sent_directory {
	struct data_sender *sender;
	uint16_t number;
	const char *name;
	int fd;
	long fs_type;
	unsigned int device; /* of the file system, which on Btrfs and overlays is not what stat() reports */
	struct file_tree tree;
	uint32_t serial; /* numbers the readings of directories and the names in RECORD_SPARE */
	bool has_old;	 /* see RECORD_OLD */
	bool postponed;	 /* it may be read only after CRIU's dump */
	/* changes.c */
	int notify;	   /* the fanotify group, or -1 */
	bool marks_inodes; /* the group needs a mark on each inode, because the file system accepts none */
	bool untracked;	   /* changes can go unreported, so each pass walks the tree */
	bool missed;	   /* reports were lost, so the next pass does */
	bool walking;	   /* the current pass does */
};

struct write_list {
	struct file_write *write;
	size_t n, size;
	uint64_t bytes;
};

struct aio_writes {
	struct write_list submitting, in_flight;
	pid_t *submitter; /* the processes of `in_flight` */
	size_t submitters, submitter_size;
	bool incomplete; /* other writes may be in flight too */
};

struct data_sender {
	struct data_source source;
	struct sent_directory *dirs;
	uint16_t n;
	enum data_pass pass;
	char error[CKPT_ERROR_MAX]; /* the first error */
	int64_t began_ns;	    /* CLOCK_REALTIME before this pass looked for mappings */
	int64_t collected_ms, reported_ms;
	uint64_t in_progress;	   /* the expected bytes of the current file that are still to be read */
	uint64_t compared;	   /* the size of the files that the last full pass had to suspect */
	uint64_t summed, examined; /* see struct data_stats */
	struct checksum_state summer;
	/* changes.c */
	struct write_tracer *tracer;
	struct tree_index mappings;
	struct aio_writes aio;
	/* wire.c */
	int stream;
	uint64_t sent;
	unsigned int awaited; /* RECORD_DONE replies */
	bool unconfirmed;     /* records were written since the last RECORD_COMMIT */
	bool links_across;    /* the receiver has RECORD_LINKS_ACROSS */
	bool needed;	      /* a RECORD_NEED has arrived */
	size_t in_len, out_len;
	char in[1 << 16], out[WIRE_BUFFER];
};

#define for_each_dir(d, s) for (struct sent_directory *d = (s)->dirs; d < (s)->dirs + (s)->n; d++)

/* ---- send.c ---- */

/* Call often during a pass. Collects changes and reports progress when that is due. */
void sender_report_progress(struct data_sender *s);
/* Records a message about `path`, a PATH of format.h, unless there is one already. Returns `err`. */
int sender_record_failure(struct sent_directory *d, const char *path, int err);

/* ---- names.c ---- */

/* `fd` may have O_PATH. */
int sender_identify_name(const struct sent_directory *d, int fd, struct file_identity *id, struct stat *st);
/*
 * Opens the original of a node with O_PATH. Returns -ESTALE if it has none of the names that the tree knows. The
 * report of that change is then still to come.
 */
int sender_open_node(struct sent_directory *d, const struct tree_node *n, char path[PATH_MAX],
		     struct stat *st);
/* Handles the directories that are in QUEUE_NAMES. Those that cannot be opened stay there. */
int sender_send_names(struct sent_directory *d);

/* ---- content.c ---- */

/* The same for QUEUE_CONTENT. */
int sender_send_file_content(struct sent_directory *d);

/* ---- changes.c ---- */

void changes_begin_tracking(struct data_sender *s);
void changes_end_tracking(struct data_sender *s);
/* Call for each new node, before reading it. */
void changes_watch_file(struct sent_directory *d, int fd, mode_t type);
void changes_collect(struct data_sender *s);
void changes_apply_write(struct data_sender *s, const struct file_write *w);
/* Queues all regular files for a comparison. */
void changes_mark_all_suspect(struct data_sender *s);
/* Call with a file's present size, before its pending changes are taken. */
void changes_check_size(struct sent_directory *d, struct tree_node *n, uint64_t size);
/* Returns true if a walk that finds this state must compare the file. */
bool changes_file_may_differ(const struct sent_directory *d, const struct tree_node *n,
			     const struct stat *st);
/* Records the state of a node before all of it is read. A walk trusts a node that is still in that state. */
void changes_record_node_state(const struct sent_directory *d, struct tree_node *n, const struct stat *st);

/* ---- mappings.c ---- */

#define WRITE_BACK_BYTES (32 << 20) /* in one step, during which no reports are collected */

enum mapping_access {
	MAPPING_READS, /* until an mprotect() */
	MAPPING_WRITES,
	MAPPING_UNTRACKED, /* the file also gets AIO writes of another program, which may bypass the page cache */
};

void mappings_note(struct data_sender *s, uint64_t inode, enum mapping_access access);
void mappings_assume_writable(struct data_sender *s);
/* Looks for mappings that the tracer has not reported. Those of other programs take too long for the freeze. */
void mappings_find(struct data_sender *s, bool of_others);
/* Queues the files that can change without a report. */
void mappings_suspect_files(struct sent_directory *d);
/* Returns their size. */
uint64_t mappings_suspected_bytes(struct sent_directory *d);
/* Call before a file's pending changes are taken, and the second one between that and reading them. */
void mappings_begin_tracking(struct sent_directory *d, struct tree_node *n, int fd);
void mappings_write_back(struct sent_directory *d, struct tree_node *n, int fd, bool may_be_much);
/* Call after reports were lost. */
void mappings_forget_tracking(struct data_sender *s);
void mappings_free(struct data_sender *s);

/* ---- aio_writes.c ---- */

void aio_writes_hold(struct data_sender *s, const struct file_write *w);
/* Applies the held writes if they have completed. */
void aio_writes_release(struct data_sender *s, enum aio_patience patience);
void aio_writes_free(struct data_sender *s);

/* ---- wire.c ---- */

/* Returns RECORD_PAYLOAD_MAX bytes for the payload of the next record, or NULL after an error. */
char *wire_reserve_space(struct data_sender *s);
/* Completes the record whose payload is in that space. */
void wire_append_bytes(struct data_sender *s, struct stream_record head);
int wire_put_record(struct data_sender *s, struct stream_record head, const void *payload);
/* Sends a record that the receiver confirms, and waits for that. */
int wire_request_reply(struct data_sender *s, struct stream_record head, const void *payload);

/* ---- verify.c ---- */

int sender_send_verification(struct sent_directory *d);

#endif
