/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Either end of the lanes of the memory stream (format/stream.h). A process has one set of them. Each lane is used by one
 * thread at a time, and different lanes need no lock.
 */
#ifndef SSI_CKPT_LANES_H
#define SSI_CKPT_LANES_H

#include "ckpt/memory/lanes/cipher.h"
#include "userland/lib/proto/relay/lane_set.h"

struct lane_options {
	int stream;	/* a wait ends when this fd becomes readable */
	int pace;	/* the fd of a limiter, or -1 */
	int timeout_ms; /* for a wait, or -1 */
};

/* Takes over the set and the limiter, and starts the threads (threads.h). Returns the number of lanes, or 0 after a failure. */
unsigned int lanes_open(struct lane_set *set, struct lane_options options);
void lanes_close(void);
/* Waits until the stream is readable. Returns 0, or -errno after the timeout or an error on a lane. */
int lanes_await_stream(void);
/* Ends all present and future waits. */
void lanes_cancel(void);

/*
 * These return 0 or -errno, which is -ECANCELED if the stream or lanes_cancel() has ended a wait. Both ends make the
 * handshakes in the order of the lanes.
 */
int lane_handshake(unsigned int lane, lane_cipher_fn *cipher);
int lane_read(unsigned int lane, void *data, size_t len);
int lane_write(unsigned int lane, const void *data, size_t len); /* only lane_flush() sends everything */
int lane_flush(unsigned int lane);

/* Returns OpenSSL's reason if a handshake has failed although its socket works, and otherwise NULL. */
const char *lanes_tls_failure(void);
#define LANES_TLS_FAILED "TLS failed on the %s node: %s; let its openssl.cnf allow TLS 1.3 with AES-128-GCM"

#endif
