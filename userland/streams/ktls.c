// SPDX-License-Identifier: GPL-2.0
/* Captures the TLS state of an OpenSSL connection and hands it to kTLS. */
#include "userland/streams/ktls.h"

#include <endian.h>
#include <errno.h>
#include <linux/tls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/hmac.h>
#include <string.h>
#include <sys/socket.h>

static int ex_data_index = -1; /* SSL ex_data index of the struct ktls */

/* ---- recording secrets and sequence numbers ---- */

/* Parse a key log line: "LABEL RANDOM SECRET", with the last two in hex. */
static void note_secret(const SSL *ssl, const char *line)
{
	static const char *const labels[] = {"CLIENT_TRAFFIC_SECRET_0 ", "SERVER_TRAFFIC_SECRET_0 "};
	struct ktls *k = SSL_get_ex_data(ssl, ex_data_index);

	for (int server = 0; k && server < 2; server++) {
		struct ktls_direction *d = server == SSL_is_server(ssl) ? &k->tx : &k->rx;

		if (strncmp(line, labels[server], strlen(labels[server])) == 0)
			OPENSSL_hexstr2buf_ex(d->secret, sizeof(d->secret), nullptr, strrchr(line, ' ') + 1,
					      '\0');
	}
}

/*
 * Count records. Session tickets are disabled, so every record after the handshake is application data
 * until a KeyUpdate.
 */
static void note_record(int written, int version, int type, const void *data, size_t len, SSL *ssl,
			void *ktls)
{
	const uint8_t *first = data;
	struct ktls *k = ktls;

	if (len && type == SSL3_RT_INNER_CONTENT_TYPE && *first == SSL3_RT_APPLICATION_DATA)
		(written ? &k->tx : &k->rx)->records++;
	else if (len && type == SSL3_RT_HANDSHAKE && *first == SSL3_MT_KEY_UPDATE)
		k->renewed = true;
}

void ktls_note(struct ktls *k, SSL *ssl)
{
	if (ex_data_index < 0)
		ex_data_index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
	SSL_set_ex_data(ssl, ex_data_index, k);
	SSL_CTX_set_keylog_callback(SSL_get_SSL_CTX(ssl), note_secret);
	SSL_set_msg_callback(ssl, note_record);
	SSL_set_msg_callback_arg(ssl, k);
}

/* ---- switching to kTLS ---- */

/* HKDF-Expand-Label with an empty context (RFC 8446, 7.1), limited to one hash block of output. */
static bool expand(const struct ktls_direction *d, const char *label, uint8_t *out, size_t len)
{
	uint8_t info[32] = {0, (uint8_t)len, (uint8_t)strlen(label)}, block[SHA256_DIGEST_LENGTH];
	uint8_t *end = mempcpy(info + 3, label, strlen(label));
	bool made;

	*end++ = 0; /* context length */
	*end++ = 1; /* HKDF block counter */
	made = HMAC(EVP_sha256(), d->secret, sizeof(d->secret), info, (size_t)(end - info), block, nullptr);
	memcpy(out, block, len);
	OPENSSL_cleanse(block, sizeof(block));
	return made;
}

static bool install_key(int sock, int direction, const struct ktls_direction *d)
{
	static const uint8_t none[sizeof(d->secret)];
	struct tls12_crypto_info_aes_gcm_128 info = {.info = {TLS_1_3_VERSION, TLS_CIPHER_AES_GCM_128}};
	const uint64_t next = htobe64(d->records);
	uint8_t iv[sizeof(info.salt) + sizeof(info.iv)] = {0};
	bool given = memcmp(d->secret, none, sizeof(none)) != 0 &&
		     expand(d, "tls13 key", info.key, sizeof(info.key)) &&
		     expand(d, "tls13 iv", iv, sizeof(iv));

	memcpy(info.salt, iv, sizeof(info.salt));
	memcpy(info.iv, iv + sizeof(info.salt), sizeof(info.iv));
	memcpy(info.rec_seq, &next, sizeof(next));
	given = given && setsockopt(sock, SOL_TLS, direction, &info, sizeof(info)) == 0;
	OPENSSL_cleanse(&info, sizeof(info));
	OPENSSL_cleanse(iv, sizeof(iv));
	return given;
}

int ktls_begin(const struct ktls *k, const struct tls *t)
{
	int sock = SSL_get_fd(t->ssl);

	/*
	 * State "RH" means that OpenSSL is waiting for a record header, so it is not in the middle of a
	 * record.
	 */
	if (tls_has_more(t) || strcmp(SSL_rstate_string(t->ssl), "RH") != 0)
		return -EAGAIN;
	if (setsockopt(sock, IPPROTO_TCP, TCP_ULP, "tls", sizeof("tls")) < 0)
		return -EOPNOTSUPP;
	if (k->renewed || !install_key(sock, TLS_RX, &k->rx) || !install_key(sock, TLS_TX, &k->tx))
		return -EPIPE;
	/* Neither end pads its records, so the kernel can decrypt directly into the reader's buffer. */
	setsockopt(sock, SOL_TLS, TLS_RX_EXPECT_NO_PAD, &(int){1}, sizeof(int));
	return 0;
}
