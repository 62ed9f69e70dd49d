/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A wire is a non-blocking TLS connection to the ssi-streams of another node. netd only sets it up, so it
 * survives a netd restart. If both ends are in this process, the wire is an unencrypted socket pair.
 */
#ifndef SSI_STREAMS_WIRE_H
#define SSI_STREAMS_WIRE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "userland/lib/proto/relay/handoff.h"
#include "userland/lib/util/system/tls.h"
#include "userland/streams/ktls.h"
#include "userland/streams/loop.h"

enum wire_way {
	WIRE_LOCAL,   /* both ends are in this process */
	WIRE_OPENSSL, /* OpenSSL encrypts */
	WIRE_KTLS,    /* the kernel encrypts (kTLS) */
	/* kTLS, and the dynstream module owns the socket; frames pass through it (ssi/carrier.h) */
	WIRE_LENT,
	WIRE_RETURNS, /* the module has returned the socket but still has unread data */
};

struct wire {
	LIST_ENTRY(wire) entry;
	struct watch watch; /* watches `sock` or the module's fd; fd is -1 if not connected */
	int sock;
	enum wire_way way;
	struct tls tls; /* valid only in WIRE_OPENSSL mode */
	struct ktls ktls;
	uint64_t sent;	  /* in kTLS modes: bytes sent with the current key, which cannot be replaced */
	uint64_t lent_at; /* WIRE_LENT: value of `sent` when the module took over */
	bool up;	  /* the peer has proved that it knows the secret from netd */
	uint8_t secret[HANDED_SECRET];
	int64_t made_ms; /* creation time, by loop_now() */
	/* If set, wires_renew() calls this with `watch.of`, and the user must close the wire soon. */
	void (*expired)(void *of);
};

#define WIRE_NONE ((struct wire){.watch.fd = -1})

/*
 * Connect w, which must be unconnected and must not move while connected. fd is a struct handed descriptor
 * or a stream socket, and is consumed even on failure. `ready` is the loop.h callback; with TLS, any event
 * may require both reading and writing. Return 0 or -errno.
 */
int wire_begin(struct wire *w, int fd, void (*ready)(void *of, uint32_t events), void *of);
void wire_end(struct wire *w);
/* Send the end of the stream after the bytes that wire_write() has accepted. Reading continues. */
void wire_stop_writing(struct wire *w);
/*
 * If `mark` (see STREAMS_KEPT_OUT) has changed, shut down all wires to other nodes. Their users then
 * reconnect through netd.
 */
void wires_renew(uint32_t mark);
/*
 * Return the number of bytes, 0 at end of file, -EAGAIN, or another -errno. After a short write, the next
 * write must begin with the unwritten bytes.
 */
ssize_t wire_read(struct wire *w, void *buf, size_t len);
ssize_t wire_write(struct wire *w, const void *buf, size_t len);
/*
 * Export keying material that is unique to this connection and known only to its two ends. Return 1 on the
 * TLS client, 0 on the TLS server, or -errno if the wire is not established or not encrypted.
 */
int wire_secret(const struct wire *w, void *out, size_t len);
/* Is there buffered input that epoll will not report? */
bool wire_has_more(const struct wire *w);
/* Is the wire waiting for space in the send buffer? */
bool wire_is_full(const struct wire *w);
/* Update the epoll events after a write: always input, and output if the wire is full. Return 0 or -errno. */
int wire_watch(struct wire *w);
bool wire_is_local(const struct wire *w);

/* ---- offload to the dynstream module ---- */

/*
 * Hand the socket to the module. All output must have been written. `begun` is the part of the next frame
 * that was already read, which the module takes over. Return 0, -EAGAIN (retry later), -EPIPE (close the
 * wire), or another -errno (the wire remains usable).
 */
int wire_lend(struct wire *w, const char *name, const void *begun, size_t len);
/* Return the module's fd in WIRE_LENT mode, otherwise -1. */
int wire_module(const struct wire *w);
/*
 * In WIRE_LENT mode, return false if the module is to be unloaded. Call this every second, because it also
 * shuts down a wire that has reached its key's record limit.
 */
bool wire_is_wanted(struct wire *w);
/*
 * Take the socket back from the module; no stream may be attached. Return 0, -EAGAIN if the module still
 * has unsent data, or another -errno.
 */
int wire_recall(struct wire *w);

#endif
