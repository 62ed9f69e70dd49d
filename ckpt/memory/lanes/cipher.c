// SPDX-License-Identifier: GPL-2.0
/* See cipher.h. */
#include "ckpt/memory/lanes/cipher.h"

#include <openssl/err.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/tls.h"

static int read_wire(BIO *bio, char *data, int len)
{
	const struct byte_channel *wire = BIO_get_data(bio);

	return (int)wire->read(wire->arg, data, (size_t)len);
}

static int write_wire(BIO *bio, const char *data, int len)
{
	const struct byte_channel *wire = BIO_get_data(bio);

	return (int)wire->write(wire->arg, data, (size_t)len);
}

static long control_wire(BIO *bio, int command, long number, void *pointer)
{
	return command == BIO_CTRL_FLUSH;
}

static BIO *wrap_wire(struct byte_channel *wire)
{
	BIO_METHOD *method = must(BIO_meth_new(BIO_TYPE_SOURCE_SINK, "lane"));
	BIO *bio;

	BIO_meth_set_read(method, read_wire);
	BIO_meth_set_write(method, write_wire);
	BIO_meth_set_ctrl(method, control_wire);
	bio = must(BIO_new(method));
	BIO_set_data(bio, wire);
	return bio;
}

static ssize_t read_plain(void *tls, void *data, size_t len)
{
	return tls_read(tls, data, len);
}

static ssize_t write_plain(void *tls, const void *data, size_t len)
{
	return tls_write(tls, data, len);
}

static bool fail(struct byte_channel *plain)
{
	plain->failure = ERR_reason_error_string(ERR_peek_error()) ?: "OpenSSL gives no reason";
	return false;
}

bool lane_cipher_begin(struct byte_channel *plain, struct byte_channel *wire, const struct handed *handed)
{
	struct tls *tls = must(malloc(sizeof(*tls)));
	BIO *bio;

	*plain = (struct byte_channel){read_plain, write_plain, tls};
	OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); /* CRIU and its children need no cleanup */
	if (tls_begin(tls, -1, handed->client, "lane", handed->secret) < 0)
		return fail(plain);
	bio = wrap_wire(wire);
	SSL_set_bio(tls->ssl, bio, bio);
	SSL_clear_mode(tls->ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE);
	SSL_set_read_ahead(tls->ssl, 0); /* OpenSSL would move the unread data after each record */
	return tls_handshake(tls) == 1 || fail(plain);
}
