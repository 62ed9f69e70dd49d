/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Protocol by which the supervisor notifies a program (through libnetssi) before a migration or checkpoint,
 * and reports the program's node afterwards.
 *
 * An open connection to the outside would block migration, so the protocol uses none. The program owns an
 * eventfd and a memfd that contains a struct notice_page, and both migrate with it. To post a notice, the
 * supervisor duplicates them with pidfd_getfd(), writes to the page and signals the eventfd. The program
 * sends single datagrams from a temporary socket to the path in its environment variable NOTICE_ENV, which
 * is the same on every node. Datagrams from processes outside the application are ignored.
 *
 * The supervisor writes all of the page except `magic` and `token`. The program invalidates the page before
 * it closes the fds, and closes the page first. A supervisor that duplicates the eventfd and then finds a
 * valid token therefore has the right eventfd. `head` counts all notices ever posted. Notice n is stored in
 * slot n % NOTICE_SLOTS before `head` is advanced.
 */
#ifndef SSI_NOTICE_H
#define SSI_NOTICE_H

#include <stdint.h>

#define NOTICE_DIR   "/run/netssi/notice"
#define NOTICE_ENV   "NETSSI_NOTICE"
#define NOTICE_MAGIC 0x6e65747373690001ULL
#define NOTICE_SLOTS 8
#define NOTICE_NODE  64

#define NOTICE_LIMIT_MS	    1000  /* default wait for NOTICE_READY; see `netctl set notice_ms` */
#define NOTICE_LIMIT_MS_MAX 30000 /* upper limit, because a prepared migration times out */

enum notice_what {
	NOTICE_HERE = 1, /* the program is registered and runs on `node` */
	NOTICE_MOVING,	 /* about to be migrated to `node` */
	NOTICE_SAVING,	 /* about to be checkpointed */
	NOTICE_MOVED,	 /* migrated, now running on `node` */
	NOTICE_RESTORED, /* restored from a checkpoint, running on `node` */
	NOTICE_STAYED,	 /* the announced operation is over; the node is unchanged */
};

struct notice_slot {
	uint32_t what;
	uint32_t zero;
	char node[NOTICE_NODE]; /* NUL-terminated; for NOTICE_SAVING, the current node */
};

struct notice_page {
	uint64_t magic;
	uint64_t token; /* chosen by the program, below 2^63; identifies this page */
	uint64_t head;
	struct notice_slot slot[NOTICE_SLOTS];
};

enum notice_op {
	NOTICE_REGISTER = 1, /* answered by NOTICE_HERE; a repeat updates limit_ms */
	NOTICE_READY,	     /* ready for the announced migration or checkpoint */
	NOTICE_LEAVE,
};

/* Datagram from the program. It applies to the sending process. */
struct notice_message {
	uint64_t magic;
	uint64_t token;
	uint32_t op;
	int32_t page, wake; /* fd numbers in the sending process */
	uint32_t limit_ms;  /* how long to wait for NOTICE_READY; 0: do not wait */
};

#endif
