/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A connection with the ssi-streams of another node, encrypted by the two alone: netd has only brought them together, and may end. Or a
 * plain socket pair, when both ends are ours. Never waits.
 */
#ifndef SSI_STREAMS_WIRE_H
#define SSI_STREAMS_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "userland/lib/handed.h"
#include "userland/lib/tls.h"
#include "userland/run/streams/ktls.h"
#include "userland/run/streams/loop.h"

enum wire_way {
	WIRE_LOCAL,   /* both ends are ours */
	WIRE_OPENSSL, /* it encrypts */
	WIRE_KTLS,    /* the kernel does */
	WIRE_LENT, /* ... and the module dynstream has the socket: whole frames go through that (ssi/carrier.h) */
	WIRE_RETURNS, /* ... has had it, and still has something to be read */
};

struct wire {
	LIST_ENTRY(wire) entry;
	struct watch watch; /* of `sock`, or of the module's file; fd -1: there is none */
	int sock;
	enum wire_way way;
	struct tls tls; /* OPENSSL: has an `ssl` */
	struct ktls ktls;
	uint64_t sent;	  /* from KTLS on: bytes with the present key, which is its last */
	uint64_t lent_at; /* LENT: so many of them before that */
	bool up;	  /* the other end has shown that it is who netd spoke with */
	uint8_t secret[HANDED_SECRET];
	int64_t made_ms; /* by the clock of the loop */
};

#define WIRE_NONE ((struct wire){.watch.fd = -1})

/*
 * w: it has none; it stays where it is for as long as it has one. fd: owned in any case: of a struct handed, or a stream socket. ready: see
 * loop.h; what happened on the network may mean anything, so it reads and writes. 0, or -errno: it still has none.
 */
int wire_begin(struct wire *w, int fd, void (*ready)(void *of, uint32_t events), void *of);
void wire_end(struct wire *w);
/* mark: see STREAMS_KEPT_OUT. Those with other nodes break; who needs one asks netd for another. */
void wires_renew(uint32_t mark);
/* Bytes, 0: the other end has gone, -EAGAIN, -errno. What could not be written comes first in the next write, too. */
ssize_t wire_read(struct wire *w, void *buf, size_t len);
ssize_t wire_write(struct wire *w, const void *buf, size_t len);
/*
 * Secret bytes that only the two ends know, for other uses than this connection; another connection has others. Returns 1 at the end that
 * spoke first, 0 at the other, or -errno: it is not up yet, or not encrypted.
 */
int wire_secret(const struct wire *w, void *out, size_t len);
/* Something has come that the loop will not tell of. */
bool wire_has_more(const struct wire *w);
/* It waits until the network takes more. */
bool wire_is_full(const struct wire *w);
/* After writing: the loop tells what comes, and when there is room again. 0 or -errno. */
int wire_watch(struct wire *w);
bool wire_is_local(const struct wire *w);

/* ---- the module dynstream ---- */

/*
 * All that was to be written has been; begun: what was read of the next frame, which the module then has. 0; -EAGAIN: not just now; -EPIPE: it
 * is to be ended; -errno: it is as it was, for its user.
 */
int wire_lend(struct wire *w, const char *name, const void *begun, size_t len);
/* The module's file while it is LENT, else -1. */
int wire_module(const struct wire *w);
/* LENT: false when the module is to go. To be asked each second: it also breaks a wire whose key is used up. */
bool wire_is_wanted(struct wire *w);
/* LENT, with no stream attached. 0; -EAGAIN: the module has not sent all; -errno. */
int wire_recall(struct wire *w);

#endif
