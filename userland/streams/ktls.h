/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Switches an established OpenSSL TLS 1.3 connection to kTLS at any point in its life, unnoticed by the
 * peer. OpenSSL itself can enable kTLS only during the handshake. Every connection would then be limited to
 * its first key, because kernels before 6.14 cannot rekey. This code therefore records the traffic secrets
 * and record sequence numbers through OpenSSL callbacks.
 */
#ifndef SSI_STREAMS_KTLS_H
#define SSI_STREAMS_KTLS_H

#include <openssl/sha.h>

#include "userland/lib/util/system/tls.h"

struct ktls_direction {
	uint8_t secret[SHA256_DIGEST_LENGTH];
	uint64_t records; /* number of records so far */
};

struct ktls {
	struct ktls_direction tx, rx;
	bool renewed; /* either end has sent a KeyUpdate */
};

/*
 * Start recording; call this before the handshake. k must be zeroed and must not move, and the caller must
 * wipe it after use.
 */
void ktls_note(struct ktls *k, SSL *ssl);
/*
 * Switch to kTLS after the handshake, once all data passed to tls_write() has been written. On success (0),
 * use the socket directly and do not call OpenSSL again. -EAGAIN (in the middle of a record) and
 * -EOPNOTSUPP (no kTLS in the kernel) leave the connection unchanged. After -EPIPE the connection is
 * unusable and must be closed.
 */
int ktls_begin(const struct ktls *k, const struct tls *t);

#endif
