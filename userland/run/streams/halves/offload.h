/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The steady flow of a busy half is left to the module dynstream (ssi/carrier.h), where that is loaded. While it is attached there its
 * flows here are empty and its socket is not watched: who wants anything of it takes it back first, which never waits.
 */
#ifndef SSI_STREAMS_OFFLOAD_H
#define SSI_STREAMS_OFFLOAD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct carrier;
struct half;

enum offload_state { OFFLOAD_PUMPED, OFFLOAD_WANTED, OFFLOAD_ATTACHED };

/* A part of each half. */
struct half_offload {
	LIST_ENTRY(half) entry; /* in its carrier's `wanted` or `attached` */
	enum offload_state state;
	uint32_t turns;	 /* PUMPED: since `since_ms` */
	uint64_t passed; /* bytes in both directions until then. ATTACHED: and none since */
	int64_t since_ms;
};

/* A part of each carrier. */
struct carrier_offload {
	LIST_ENTRY(carrier) entry; /* le_prev NULL: it wants nothing of the module, and has nothing there */
	LIST_HEAD(, half) wanted, attached;
	int64_t look_ms;
	bool drains;  /* it takes no more bytes of halves, until all that it has is written */
	bool returns; /* its wire is to come back from the module */
};

/* A half that has a carrier has had a turn: many of them, or many bytes, make it busy. */
void offload_note(struct half *h, int64_t now_ms);
/* The pump has it, with all that is on its way. It is due, if the module had it. */
void offload_take_back(struct half *h);
/* The same for those that the module has halted. */
void offload_halted(struct carrier *c);
/* The same for all, before the carrier ends. */
void offload_end(struct carrier *c);
/* Bytes so far, whoever has it: that have come from the other half, and from the program here. */
void offload_count(const struct half *h, uint64_t *in, uint64_t *out);
/* Until `sock` hangs up filters look at this application's halves, so silent ones are attached, too. sock: borrowed. 0 or -errno. */
int offload_filtered(const char *app, int sock);
/* After the halves' turn. Returns when it wants to be called again. */
int64_t offload_turn(int64_t now_ms);

#endif
