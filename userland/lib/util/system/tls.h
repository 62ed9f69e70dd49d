/* SPDX-License-Identifier: GPL-2.0 */
/*
 * TLS 1.3 with an external PSK and ephemeral DH on a non-blocking stream socket, using OpenSSL. There are
 * no certificates; in either role, the handshake fails without the shared secret. A server that chooses
 * between several secrets supplies its own PSK callbacks; all others use tls_begin().
 */
#ifndef SSI_TLS_H
#define SSI_TLS_H

#include <openssl/ssl.h>
#include <stdint.h>
#include <sys/types.h>

#define TLS_SECRET_BYTES 32

struct tls {
	SSL *ssl;	      /* owned */
	const char *identity; /* tls_begin() only */
	const uint8_t *secret;
	uint64_t records; /* records sent with the current key */
	bool want_write;  /* the last call stopped because the send buffer was full */
};

/*
 * AES-GCM is safe for 2^24.5 full records per key (RFC 8446, section 5.5). Connections last for months, so
 * each end updates its sending key after this many records. Tests lower the value.
 */
extern uint64_t tls_records_per_key;

/* Returns NULL if out of memory. */
SSL_CTX *tls_context(const SSL_METHOD *method);
/* Wraps the secret in a resumable session for OpenSSL's PSK callbacks. Returns NULL if out of memory. */
SSL_SESSION *tls_session(SSL *ssl, const uint8_t secret[TLS_SECRET_BYTES]);
/*
 * Prepares a connection that has a secret of its own, so `identity` is a constant. `t` must not move, and the
 * secret must stay valid during the handshake. Returns 0 or -ENOMEM.
 */
int tls_begin(struct tls *t, int fd, bool client, const char *identity, const uint8_t *secret);
/*
 * Returns 1 when complete, 0 if the peer closed the connection, -EAGAIN, -EACCES if the peer did not use
 * the secret, or another -errno.
 */
int tls_handshake(struct tls *t);
/*
 * Return the byte count, 0 at EOF, -EAGAIN or another -errno. A retried write must start with the data that
 * was not written.
 */
ssize_t tls_read(struct tls *t, void *buf, size_t len);
ssize_t tls_write(struct tls *t, const void *buf, size_t len);
/* Returns true if OpenSSL has buffered input, which poll() does not report. */
bool tls_has_more(const struct tls *t);

#endif
