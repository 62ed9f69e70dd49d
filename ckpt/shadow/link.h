/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The link carries the three streams of a migration to a shadow, in rounds:
 *
 *   senders -> outbox -> one stream -> inbox -> receivers
 *
 * The inbox stages a round, and passes it on only after its commit, so the receivers never hold a mixture. The outbox keeps
 * each frame until the inbox has it, so a new stream continues where the last one broke. An epoch is the life of one outbox
 * and its senders. The first round of an epoch is complete in itself, and goes to new receivers.
 *
 * Each end runs in a process of its own. The run functions return 0 when `control` is readable, and -errno with a message in
 * `error` when that end can do no more.
 */
#ifndef SSI_SHADOW_LINK_H
#define SSI_SHADOW_LINK_H

#include <stdint.h>

#include "ckpt/error.h"

enum link_channel { CHANNEL_MEMORY, CHANNEL_DATA, CHANNEL_IMAGES, CHANNELS };

struct link_outbox;

struct link_outbox_hooks {
	void (*confirmed)(uint64_t bytes);
	void (*broken)(const char *why);
};

/* The outbox owns the senders' streams. `epoch` is passed to the inbox's hook. */
struct link_outbox *link_outbox_new(const char *epoch, int memory, int data,
				    const struct link_outbox_hooks *hooks);
void link_outbox_free(struct link_outbox *o);
void link_outbox_connect(struct link_outbox *o, int stream);
/* Reads the senders' streams without a limit, until the commit or the abort. */
void link_outbox_absorb(struct link_outbox *o);
/* `dir` has the images, CKPT_MEMORY_END and CKPT_DATA_END. */
int link_outbox_commit(struct link_outbox *o, const char *dir, int64_t frozen_boot_ms,
		       char error[CKPT_ERROR_MAX]);
/* Likewise, for the dump of a migration. The confirmation means only that the inbox has staged it. */
int link_outbox_hand_over(struct link_outbox *o, const char *dir, char error[CKPT_ERROR_MAX]);
/* Fails if the aborted rounds have staged so much that a new epoch is smaller. */
int link_outbox_abort(struct link_outbox *o, char error[CKPT_ERROR_MAX]);
int link_outbox_run(struct link_outbox *o, int control, char error[CKPT_ERROR_MAX]);

struct link_inbox;

struct link_inbox_hooks {
	/* Replaces the receivers, and sets their streams. The stream of an unused channel stays -1. */
	void (*start)(const char *epoch, int streams[CHANNELS]);
	void (*committed)(int64_t frozen_boot_ms);
	void (*memory_complete)(void); /* follows link_inbox_take() */
	bool (*has_memory)(void);      /* returns true if a few more MB may be staged */
	void (*offered)(void); /* the dump of a migration is staged, and the last round is still intact */
};

/* The changes of the data directories are staged in the empty file `journal`, or in memory if that is -1. */
struct link_inbox *link_inbox_new(int journal, const struct link_inbox_hooks *hooks);
void link_inbox_free(struct link_inbox *in);
void link_inbox_connect(struct link_inbox *in, int stream);
/* Discards an incomplete round, and ends the receivers' streams with the last complete one. */
int link_inbox_take(struct link_inbox *in, char error[CKPT_ERROR_MAX]);
/* Follows the hook `offered`, and ends the streams with that dump instead. link_inbox_take() never uses it. */
int link_inbox_accept(struct link_inbox *in, char error[CKPT_ERROR_MAX]);
int link_inbox_run(struct link_inbox *in, int control, char error[CKPT_ERROR_MAX]);

#endif
