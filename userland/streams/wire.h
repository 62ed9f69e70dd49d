/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A wire is a non-blocking TLS connection to the ssi-streams of another node. netd only sets it up, so it
 * survives a netd restart. Input and output are buffered, so that many records need one system call.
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

#define WIRE_WRITE_MAX (408 << 10) /* between two successful calls of wire_flush() */

enum wire_way {
	WIRE_LOCAL,   /* an unencrypted socket of this machine */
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
	BIO *buffer;	   /* leads to `watch.fd`; it buffers input only for OpenSSL */
	bool is_unwatched; /* see wire_stop_reading() */
	bool keeps_key;	  /* the peer uses kTLS, which cannot follow a new key, so the wire expires instead */
	bool has_unsent;  /* wire_flush() has work */
	bool is_full;	  /* the last flush has left data */
	uint64_t sent;	  /* in kTLS modes: bytes sent with the current key, which cannot be replaced */
	uint64_t lent_at; /* WIRE_LENT: value of `sent` when the module took over */
	bool up;	  /* the peer has proved that it knows the secret from netd */
	uint8_t secret[HANDED_SECRET];
	int64_t made_ms; /* creation time, by loop_now() */
	/* This is called with `watch.of` if the user must replace the wire soon. */
	void (*expired)(void *of);
};

#define WIRE_NONE ((struct wire){.watch.fd = -1})

/*
 * Connect w, which must be unconnected and must not move while connected. fd is a struct handed descriptor
 * or a stream socket, and is consumed even on failure. `ready` is the loop.h callback; with TLS, any event
 * may require both reading and writing. Return 0 or -errno.
 */
int wire_begin(struct wire *w, int fd, void (*ready)(void *of, uint32_t events), void (*expired)(void *of),
	       void *of);
void wire_end(struct wire *w);
/* Report no further events. Output can still be flushed. */
void wire_stop_reading(struct wire *w);
/* Send the end of the stream after the buffered output. Reading continues. Return false if the call must be repeated. */
bool wire_stop_writing(struct wire *w);
/*
 * If `mark` (see STREAMS_KEPT_OUT) has changed, all wires to other nodes expire. Their users then
 * reconnect through netd.
 */
void wires_renew(uint32_t mark);
/* Return the number of bytes, 0 at end of file, -EAGAIN, or another -errno. */
ssize_t wire_read(struct wire *w, void *buf, size_t len);
/* Buffer all of the data, or none and return false. */
bool wire_write(struct wire *w, const void *buf, size_t len);
/* Send the buffered output. Return false if some is left; `ready` then gets EPOLLOUT or an error. */
bool wire_flush(struct wire *w);
/*
 * Export keying material that is unique to this connection and known only to its two ends. Return 1 on the
 * TLS client, 0 on the TLS server, or -errno if the wire is not established or not encrypted.
 */
int wire_secret(const struct wire *w, void *out, size_t len);
/* Is there buffered input that epoll will not report? */
bool wire_has_more(const struct wire *w);

/* ---- offload to the dynstream module ---- */

/*
 * Hand the socket to the module. All output must have been sent. `begun` is the part of the next frame
 * that was already read, which the module takes over. Return 0, -EAGAIN (retry later), -EPIPE (close the
 * wire), or another -errno (the wire remains usable).
 */
int wire_lend(struct wire *w, const char *name, const void *begun, size_t len);
/* Return the module's fd in WIRE_LENT mode, otherwise -1. */
int wire_module(const struct wire *w);
/*
 * In WIRE_LENT mode, return false if the module is to be unloaded. Call this every second, because it also
 * lets a wire expire that has reached its key's record limit.
 */
bool wire_is_wanted(struct wire *w);
/*
 * Take the socket back from the module; no stream may be attached. Return 0, -EAGAIN if the module still
 * has unsent data, or another -errno.
 */
int wire_recall(struct wire *w);

#endif
