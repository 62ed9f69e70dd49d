// SPDX-License-Identifier: GPL-2.0
/* PSK lookup and classification of handshake errors. The TLS code itself is in userland/lib/util/system/tls.h. */
#include <errno.h>
#include <openssl/err.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "secure_int.h"

static int use_psk(SSL *ssl, const EVP_MD *md, const unsigned char **id, size_t *id_len, SSL_SESSION **sess)
{
	struct secure_conn *c = SSL_get_app_data(ssl);

	*sess = tls_session(ssl, c->key);
	*id = (const unsigned char *)c->identity;
	*id_len = strlen(c->identity);
	return *sess != nullptr;
}

static int find_psk(SSL *ssl, const unsigned char *id, size_t id_len, SSL_SESSION **sess)
{
	struct secure_conn *c = SSL_get_app_data(ssl);
	int r;

	*sess = nullptr;
	if (!id_len || id_len >= sizeof(c->identity))
		return 1;
	for (size_t i = 0; i < id_len; i++)
		c->identity[i] = id[i] > ' ' && id[i] < 0x7f ? (char)id[i] : '?';
	c->identity[id_len] = 0;
	r = c->secure->find_key(c->secure->arg, c->identity, c->key);
	c->expired = r == -EKEYEXPIRED;
	if (r < 0)
		return 1;
	*sess = tls_session(ssl, c->key);
	return *sess != nullptr;
}

int secure_tls_contexts_init(struct secure_context *s)
{
	s->client_ctx = tls_context(TLS_client_method());
	s->server_ctx = tls_context(TLS_server_method());
	if (!s->client_ctx || !s->server_ctx) {
		secure_tls_contexts_free(s);
		return -ENOMEM;
	}
	SSL_CTX_set_verify(s->server_ctx, SSL_VERIFY_NONE, nullptr);
	SSL_CTX_set_psk_use_session_callback(s->client_ctx, use_psk);
	SSL_CTX_set_psk_find_session_callback(s->server_ctx, find_psk);
	return 0;
}

void secure_tls_contexts_free(struct secure_context *s)
{
	SSL_CTX_free(s->client_ctx);
	SSL_CTX_free(s->server_ctx);
}

static int make_ssl(struct secure_conn *c, SSL_CTX *ctx)
{
	c->tls.ssl = SSL_new(ctx);
	if (!c->tls.ssl || !SSL_set_fd(c->tls.ssl, c->net_fd))
		return -ENOMEM;
	SSL_set_app_data(c->tls.ssl, c);
	return 0;
}

int secure_tls_client_session_init(struct secure_conn *c, const uint8_t *key)
{
	int r = make_ssl(c, c->secure->client_ctx);

	if (r < 0)
		return r;
	SSL_set_connect_state(c->tls.ssl);
	if (key)
		memcpy(c->key, key, sizeof(c->key));
	else
		r = c->secure->find_key(c->secure->arg, c->identity, c->key);
	return r;
}

int secure_tls_server_session_init(struct secure_conn *c)
{
	int r = make_ssl(c, c->secure->server_ctx);

	if (!r)
		SSL_set_accept_state(c->tls.ssl);
	return r;
}

void secure_tls_session_free(struct secure_conn *c)
{
	SSL_free(c->tls.ssl);
	c->tls.ssl = nullptr;
	OPENSSL_cleanse(c->key, sizeof(c->key));
}

/* Returns true for a server alert that means that the secret was rejected. */
static bool is_refusal(int reason)
{
	switch (reason) {
	case SSL_R_TLSV1_ALERT_DECRYPT_ERROR: /* known identity, wrong key */
	case SSL_R_SSLV3_ALERT_ILLEGAL_PARAMETER:
	case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE: /* unknown identity */
	case SSL_R_TLSV1_ALERT_UNKNOWN_PSK_IDENTITY:
	case SSL_R_TLSV1_ALERT_ACCESS_DENIED:
		return true;
	default:
		return false;
	}
}

/* Classify a handshake error: rejected secret, lost connection, or a peer that does not use TLS. */
static int handshake_error(struct secure_conn *c, int r)
{
	unsigned long e = ERR_peek_last_error();
	int reason = ERR_GET_LIB(e) == ERR_LIB_SSL ? ERR_GET_REASON(e) : 0;

	if (r != -EPROTO)
		return r ? r : -ECONNRESET;
	if (reason == SSL_R_UNEXPECTED_EOF_WHILE_READING)
		return -ECONNRESET;
	if (c->server)
		return c->identity[0] ? -EACCES : -EPROTO;
	return is_refusal(reason) ? -EACCES : -EPROTO;
}

int secure_tls_handshake(struct secure_conn *c)
{
	int r = tls_handshake(&c->tls);

	if (r == 1 || r == -EACCES)
		return r;
	return r == -EAGAIN ? 0 : handshake_error(c, r);
}

void secure_tls_shutdown(struct secure_conn *c)
{
	if (c->sent_eof)
		return;
	c->sent_eof = true;
	ERR_clear_error();
	if (c->tls.ssl)
		SSL_shutdown(c->tls.ssl);
	else
		shutdown(c->net_fd, SHUT_WR);
}

ssize_t secure_conn_read(struct secure_conn *c, void *buf, size_t len)
{
	/* A blocked write must keep waiting for writability, whatever the read returns. */
	bool waits = c->tls.want_write && c->out.len;
	ssize_t n;

	if (!c->tls.ssl) {
		n = read(c->net_fd, buf, len);
		return n < 0 ? -errno : n;
	}
	n = tls_read(&c->tls, buf, len);
	c->tls.want_write |= waits;
	return n;
}

bool secure_conn_has_buffered_input(const struct secure_conn *c)
{
	return c->tls.ssl && tls_has_more(&c->tls);
}

ssize_t secure_conn_write(struct secure_conn *c, const void *buf, size_t len)
{
	ssize_t n;

	if (c->tls.ssl)
		return tls_write(&c->tls, buf, len);
	n = send(c->net_fd, buf, len, MSG_NOSIGNAL);
	c->tls.want_write = n < 0 && errno == EAGAIN;
	return n < 0 ? -errno : n;
}
