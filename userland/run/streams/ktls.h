/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A TLS 1.3 connection that OpenSSL has made goes on in the kernel (kTLS), at any time of its life; the other end does not notice.
 * OpenSSL can do that only at the handshake, and then every connection would end with its first key, for kernels before 6.14 take no
 * second one. So its secrets and the numbers of its records are noted here as they pass.
 */
#ifndef SSI_STREAMS_KTLS_H
#define SSI_STREAMS_KTLS_H

#include <openssl/sha.h>

#include "userland/lib/tls.h"

struct ktls_direction {
	uint8_t secret[SHA256_DIGEST_LENGTH];
	uint64_t records; /* so far */
};

struct ktls {
	struct ktls_direction tx, rx;
	bool renewed; /* one end has gone on to its next key */
};

/* Before the handshake. k: zeroed; it stays where it is, and is to be cleansed. */
void ktls_note(struct ktls *k, SSL *ssl);
/*
 * After it, when all that was given to tls_write() is written. 0: from now on the socket is read and written as it is, and OpenSSL is not to be called. -EAGAIN: it is in the middle of a
 * record; -EOPNOTSUPP: the kernel has no kTLS; nothing has changed by these. -EPIPE: this connection cannot, and is to be closed.
 */
int ktls_begin(const struct ktls *k, const struct tls *t);

#endif
