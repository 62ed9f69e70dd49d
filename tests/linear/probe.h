/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Protocol of netd-probe, a test build of netd. It adds a replicated table named `probe` and a socket
 * through which tests write to that table and take measurements. The production netd has neither.
 *
 * The socket is /share/NODE.probe (SOCK_SEQPACKET). Each packet is one struct, and replies may arrive in
 * any order. Reads are linearizable: netd appends a no-op write to the log and reads the object when that
 * write is applied.
 */
#ifndef SSI_TEST_PROBE_H
#define SSI_TEST_PROBE_H

#include <stddef.h>
#include <stdint.h>

#define PROBE_TYPE_ID 63
#define PROBE_TEXT    40

enum probe_op {
	PROBE_PUT = 1, /* uses key, value and expect */
	PROBE_GRAB,    /* like PROBE_PUT, and takes ownership */
	PROBE_REMOVE,  /* uses key and expect */
	PROBE_READ,    /* linearizable read of key */
	PROBE_LOCAL,   /* local, possibly stale read of key */
	PROBE_CLAIMS,  /* time n sequential claims; see struct probe_claim */
	PROBE_BATCH,   /* n operations, per_entry per batch, in_flight batches at a time */
	PROBE_FILL,    /* like PROBE_BATCH; creates n flow-like objects owned by this node */
	PROBE_STATE,   /* return a struct probe_state */
	PROBE_CONF,    /* set the cluster setting `key` to `value` */
	PROBE_CLEAR,   /* remove all objects */
};

struct probe_request {
	uint64_t id;
	uint32_t op;
	uint32_t n, per_entry, in_flight;
	uint64_t expect;
	char key[PROBE_TEXT], value[PROBE_TEXT];
};

struct probe_state {
	uint32_t self, leader, live, voters;
	uint64_t objects, applied;
	uint64_t removed_ns; /* CLOCK_MONOTONIC time of the last object removal */
	uint64_t leader_ns;  /* time at which this node saw the last leader change */
	uint32_t lease_ms, ready;
};

struct probe_answer {
	uint64_t id;
	int32_t status;		   /* request status, as in kddm.h */
	int32_t result;		   /* result of the operation */
	uint64_t version, took_ns; /* the object's version may include later writes */
	struct probe_state state;
	char value[PROBE_TEXT]; /* the object's value at `version` */
};

/* Latencies of one claim. PROBE_CLAIMS writes an array of these to /share/NODE.claims. */
struct probe_claim {
	uint64_t applied_ns; /* until committed and applied locally */
	uint64_t home_ns;    /* until one other node (each in turn) has confirmed applying it */
	uint64_t all_ns;     /* until all nodes have confirmed applying it */
};

/* ---- Client side (probe_call.c) ---- */
uint64_t probe_now_ns(void);
/* Returns a connected socket, or -1 with errno set. */
int probe_connect(const char *path, int nonblocking);
/* Send a request and wait for the reply. Returns 0, or -1 if the connection is lost. */
int probe_call(int fd, const struct probe_request *req, struct probe_answer *out);

#endif
