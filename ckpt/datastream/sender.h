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

#include "bpf/files/file_writes.h"
#include "ckpt/datastream/file.h"
#include "ckpt/datastream/stream.h"
#include "ckpt/datastream/tree.h"

#define WIRE_BUFFER (RECORD_PAYLOAD_MAX + RECORD_CHUNK)

struct data_sender_dir_state {
	struct data_stream_sender *sender;
	uint16_t number;
	const char *name;
	int fd;
	long fs_type;
	unsigned int device; /* of the file system, which on Btrfs and overlays is not what stat() reports */
	struct file_tree_index tree;
	uint32_t serial; /* numbers the readings of directories and the names in RECORD_SPARE */
	bool has_old;	 /* see RECORD_OLD */
	bool is_partial; /* see selection.c */
	bool postponed;	 /* it may be read only after CRIU's dump */
	/* changes.c */
	int notify;	   /* the fanotify group, or -1 */
	bool marks_inodes; /* the group needs a mark on each inode, because the file system accepts none */
	bool untracked;	   /* changes can go unreported, so each pass walks the tree */
	bool missed;	   /* reports were lost, so the next pass does */
	bool walking;	   /* the current pass does */
};

struct file_write_event_list {
	struct file_write *write;
	size_t n, size;
	uint64_t bytes;
};

struct pending_aio_writes {
	struct file_write_event_list submitting, in_flight;
	pid_t *submitter; /* the processes of `in_flight` */
	size_t submitters, submitter_size;
	bool incomplete; /* other writes may be in flight too */
};

struct data_stream_sender {
	struct data_sender_config source;
	struct data_sender_dir_state *dirs;
	uint16_t n;
	enum data_pass pass;
	char error[CKPT_ERROR_MAX]; /* the first error */
	int64_t began_ns;	    /* CLOCK_REALTIME before this pass looked for mappings */
	int64_t aio_idle_ns;	    /* the application's AIO requests from before this time have completed */
	int64_t collected_ms, reported_ms;
	uint64_t in_progress;	   /* the expected bytes of the current file that are still to be read */
	uint64_t compared;	   /* the size of the files that the last full pass had to suspect */
	uint64_t summed, examined; /* see struct data_transfer_stats */
	struct block_checksum_context summer;
	json_t *selected; /* the absolute paths as keys */
	/* changes.c */
	struct write_tracer *tracer;
	struct hash_multimap mappings;
	size_t mappings_kept;			  /* their number after mapped_files_prune() */
	struct file_write_event_list still_dirty; /* see mapped_files_note_still_dirty() */
	struct pending_aio_writes aio;
	/* wire.c */
	int stream;
	uint64_t sent;
	unsigned int awaited; /* RECORD_DONE replies */
	bool unconfirmed;     /* records were written since the last RECORD_COMMIT */
	bool needed;	      /* a RECORD_NEED has arrived */
	bool holds;	      /* the records go into `held`, which is sent before the next other record */
	char *held;
	size_t held_len, held_size;
	size_t in_len, out_len;
	char in[1 << 16], out[WIRE_BUFFER];
};

#define for_each_dir(d, s) for (struct data_sender_dir_state *d = (s)->dirs; d < (s)->dirs + (s)->n; d++)

/* ---- send.c ---- */

/* Call often during a pass. Collects changes and reports progress when that is due. */
void data_sender_poll_changes_and_report_progress(struct data_stream_sender *s);
/* Records a message about `path`, a PATH of format.h, unless there is one already. Returns `err`. */
int data_sender_record_path_error(struct data_sender_dir_state *d, const char *path, int err);

/* ---- names.c ---- */

/* `fd` may have O_PATH. */
int data_sender_read_file_identity(const struct data_sender_dir_state *d, int fd, struct file_identity *id,
				   struct stat *st);
/*
 * Opens the original of a node with O_PATH. Returns -ESTALE if it has none of the names that the tree knows. The
 * report of that change is then still to come.
 */
int data_sender_open_source_inode(struct data_sender_dir_state *d, const struct file_tree_inode *n,
				  char path[PATH_MAX], struct stat *st);
/* Handles the directories that are in QUEUE_NAMES. Those that cannot be opened stay there. */
int data_sender_send_changed_dir_entries(struct data_sender_dir_state *d);

/* ---- selection.c ---- */

bool data_sender_is_selected(struct data_sender_dir_state *d, const struct file_tree_inode *dir,
			     const char *text);

/* ---- content.c ---- */

/* The same for QUEUE_CONTENT. */
int data_sender_send_changed_content(struct data_sender_dir_state *d);

/* ---- changes.c ---- */

void file_changes_begin_tracking(struct data_stream_sender *s);
void file_changes_end_tracking(struct data_stream_sender *s);
/* Call for each new node, before reading it. */
void file_changes_watch_inode(struct data_sender_dir_state *d, int fd, mode_t type);
void file_changes_collect_events(struct data_stream_sender *s);
void file_changes_record_write(struct data_stream_sender *s, const struct file_write *w);
/* Queues all regular files for a comparison. */
void file_changes_queue_all_for_compare(struct data_stream_sender *s);
/* Call with a file's present size, before its pending changes are taken. */
void file_changes_mark_changed_if_truncated(struct data_sender_dir_state *d, struct file_tree_inode *n,
					    uint64_t size);
/* Returns true if a walk that finds this state must compare the file. */
bool file_changes_is_comparison_needed(const struct data_sender_dir_state *d, const struct file_tree_inode *n,
				       const struct stat *st);
/* Records the state of a node before all of it is read. A walk trusts a node that is still in that state. */
void file_changes_record_inode_stat(const struct data_sender_dir_state *d, struct file_tree_inode *n,
				    const struct stat *st);

/* ---- mappings.c ---- */

#define WRITE_BACK_BYTES (32 << 20) /* in one step, during which no reports are collected */

enum mapping_access {
	MAPPING_READS, /* until an mprotect() */
	MAPPING_WRITES,
	MAPPING_UNTRACKED, /* the file also gets AIO writes of another program, which may bypass the page cache */
};

void mapped_files_record_access_mode(struct data_stream_sender *s, uint64_t inode,
				     enum mapping_access access);
void mapped_files_assume_all_writable(struct data_stream_sender *s);
/* Looks for mappings that the tracer has not reported. Those of other programs take too long for the freeze. */
void mapped_files_find_unreported_mappings(struct data_stream_sender *s, bool of_others);
/* Queues the files that can change without a report. */
void mapped_files_queue_untracked_for_compare(struct data_sender_dir_state *d);
/* Returns their size. */
uint64_t mapped_files_count_untracked_bytes(struct data_sender_dir_state *d);
/* Call before a file's pending changes are taken, and the second one between that and reading them. */
void mapped_files_start_dirty_tracking(struct data_sender_dir_state *d, struct file_tree_inode *n, int fd);
void mapped_files_write_back_dirty_pages(struct data_sender_dir_state *d, struct file_tree_inode *n, int fd,
					 bool may_be_much);
/* The freeze writes no page back, so the next round must read the same ranges again. The second function queues them. */
void mapped_files_note_still_dirty(struct data_stream_sender *s, const struct file_tree_inode *n,
				   const struct byte_range *r);
void mapped_files_queue_still_dirty(struct data_stream_sender *s);
/* Keeps the index from growing with each file that was ever mapped on the node. */
void mapped_files_prune(struct data_stream_sender *s);
/* Call after reports were lost. */
void mapped_files_reset_dirty_tracking(struct data_stream_sender *s);
void mapped_files_free_index(struct data_stream_sender *s);

/* ---- aio_writes.c ---- */

void file_write_list_add(struct file_write_event_list *all, const struct file_write *w);
void aio_writes_track_pending_write(struct data_stream_sender *s, const struct file_write *w);
/* Applies the held writes if they have completed. */
void aio_writes_record_completed_as_changes(struct data_stream_sender *s, enum aio_patience patience);
void aio_writes_free(struct data_stream_sender *s);

/* ---- wire.c ---- */

/* Returns RECORD_PAYLOAD_MAX bytes for the payload of the next record, or NULL after an error. */
char *data_stream_reserve_payload_buffer(struct data_stream_sender *s);
/* Completes the record whose payload is in that space. */
void data_stream_finish_reserved_record(struct data_stream_sender *s, struct data_stream_record_header head);
int data_stream_write_record(struct data_stream_sender *s, struct data_stream_record_header head,
			     const void *payload);
/* Writes the buffer, and waits for the confirmations that are due. */
int data_stream_flush(struct data_stream_sender *s);
/* Sends a record that the receiver confirms. Only a one-way sender does not wait for that. */
int data_stream_send_and_await_ack(struct data_stream_sender *s, struct data_stream_record_header head,
				   const void *payload);

/* ---- verify.c ---- */

int data_sender_send_verification_digests(struct data_sender_dir_state *d);

#endif
