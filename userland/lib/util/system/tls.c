// SPDX-License-Identifier: GPL-2.0
/* TLS 1.3 with a pre-shared key, on top of OpenSSL; see tls.h. */
#include "tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/sha.h>
#include <string.h>

uint64_t tls_records_per_key = 1u << 23;

/* Domain separation from other uses of the same secret. */
static const char key_label[] = "netssi tls psk 1";
static const unsigned char cipher_id[2] = {0x13, 0x01}; /* TLS_AES_128_GCM_SHA256 */

SSL_SESSION *tls_session(SSL *ssl, const uint8_t secret[TLS_SECRET_BYTES])
{
	const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, cipher_id);
	SSL_SESSION *sess = SSL_SESSION_new();
	unsigned char psk[SHA256_DIGEST_LENGTH], input[sizeof(key_label) + TLS_SECRET_BYTES];

	memcpy(input, key_label, sizeof(key_label));
	memcpy(input + sizeof(key_label), secret, TLS_SECRET_BYTES);
	SHA256(input, sizeof(input), psk);
	if (!sess || !cipher || !SSL_SESSION_set1_master_key(sess, psk, sizeof(psk)) ||
	    !SSL_SESSION_set_cipher(sess, cipher) ||
	    !SSL_SESSION_set_protocol_version(sess, TLS1_3_VERSION)) {
		SSL_SESSION_free(sess);
		sess = nullptr;
	}
	OPENSSL_cleanse(psk, sizeof(psk));
	OPENSSL_cleanse(input, sizeof(input));
	return sess;
}

SSL_CTX *tls_context(const SSL_METHOD *method)
{
	SSL_CTX *ctx = SSL_CTX_new(method);

	if (!ctx)
		return nullptr;
	if (!SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) ||
	    !SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256") || !SSL_CTX_set_num_tickets(ctx, 0)) {
		SSL_CTX_free(ctx);
		return nullptr;
	}
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
				      SSL_MODE_RELEASE_BUFFERS);
	/* Read a record's header and body with one system call. */
	SSL_CTX_set_read_ahead(ctx, 1);
	/* Reject a server that presents a certificate instead of using the PSK. */
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, nullptr);
	return ctx;
}

static int find_secret(SSL *ssl, const unsigned char *id, size_t len, SSL_SESSION **session)
{
	const struct tls *t = SSL_get_app_data(ssl);

	*session = tls_session(ssl, t->secret);
	return *session != nullptr;
}

static int use_secret(SSL *ssl, const EVP_MD *md, const unsigned char **id, size_t *len,
		      SSL_SESSION **session)
{
	const struct tls *t = SSL_get_app_data(ssl);

	*id = (const unsigned char *)t->identity;
	*len = strlen(t->identity);
	return find_secret(ssl, *id, *len, session);
}

int tls_begin(struct tls *t, int fd, bool client, const char *identity, const uint8_t *secret)
{
	static SSL_CTX *context;

	context = context ?: tls_context(TLS_method());
	*t = (struct tls){
		.ssl = context ? SSL_new(context) : nullptr, .identity = identity, .secret = secret};
	if (!t->ssl || !SSL_set_fd(t->ssl, fd))
		return -ENOMEM;
	SSL_set_app_data(t->ssl, t);
	if (client) {
		SSL_set_psk_use_session_callback(t->ssl, use_secret);
		SSL_set_connect_state(t->ssl);
	} else {
		SSL_set_verify(t->ssl, SSL_VERIFY_NONE, nullptr);
		SSL_set_psk_find_session_callback(t->ssl, find_secret);
		SSL_set_accept_state(t->ssl);
	}
	return 0;
}

/* SSL_get_error() needs an empty queue, but ERR_clear_error() is slow even then. */
static void forget_errors(void)
{
	if (ERR_peek_error())
		ERR_clear_error();
}

static int error_of(struct tls *t, int ret)
{
	int saved = errno;

	t->want_write = false;
	switch (SSL_get_error(t->ssl, ret)) {
	case SSL_ERROR_WANT_WRITE:
		t->want_write = true;
		return -EAGAIN;
	case SSL_ERROR_WANT_READ:
		return -EAGAIN;
	case SSL_ERROR_ZERO_RETURN:
		return 0;
	case SSL_ERROR_SYSCALL:
		return saved ? -saved : -ECONNRESET;
	default:
		return -EPROTO;
	}
}

int tls_handshake(struct tls *t)
{
	int ret;

	forget_errors();
	errno = 0;
	ret = SSL_do_handshake(t->ssl);
	if (ret != 1)
		return error_of(t, ret);
	/* The session counts as resumed only if the peer used the PSK. */
	return SSL_session_reused(t->ssl) ? 1 : -EACCES;
}

ssize_t tls_read(struct tls *t, void *buf, size_t len)
{
	int n;

	forget_errors();
	errno = 0;
	n = SSL_read(t->ssl, buf, (int)len);
	return n > 0 ? n : error_of(t, n);
}

bool tls_has_more(const struct tls *t)
{
	return SSL_has_pending(t->ssl);
}

/*
 * OpenSSL does not update keys automatically. It refuses an update while a record is partly sent; the next
 * write then retries, which is early enough.
 */
static void renew_key(struct tls *t)
{
	if (t->records >= tls_records_per_key && SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED))
		t->records = 0;
}

ssize_t tls_write(struct tls *t, const void *buf, size_t len)
{
	int n;

	renew_key(t);
	forget_errors();
	errno = 0;
	n = SSL_write(t->ssl, buf, (int)len);
	if (n > 0) {
		t->records += ((size_t)n + SSL3_RT_MAX_PLAIN_LENGTH - 1) / SSL3_RT_MAX_PLAIN_LENGTH;
		t->want_write = false;
		return n;
	}
	n = error_of(t, n);
	return n ? n : -EPIPE;
}
