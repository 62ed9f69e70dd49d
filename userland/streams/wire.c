// SPDX-License-Identifier: GPL-2.0
/* TLS connections between ssi-streams processes, encrypted by OpenSSL or kTLS. */
#include "userland/streams/wire.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/crypto.h>
#include <ssi/carrier.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/sockets/sockopt.h"
#include "userland/lib/util/cleanup.h"

#define FRESH_MS	     2000 /* the first revocation hash can arrive after the first connection */
#define KEEPALIVE_IDLE_S     3	  /* idle seconds before TCP keepalive probes start */
#define KEEPALIVE_INTERVAL_S 1
#define READ_SIZE	     (256 << 10)
#define RECORD_ROOM	     (4 << 10) /* for the headers and tags of the records in one write */
/* These limit the data that a small message finds ahead of it in the kernels. The kernel doubles the second. */
#define UNSENT_MAX     (128 << 10)
#define RECEIVE_BUFFER (256 << 10)

static LIST_HEAD(, wire) wires = LIST_HEAD_INITIALIZER(wires); /* all wires to other nodes */

/* ---- setup and teardown ---- */

static int watch(struct wire *w)
{
	if (w->is_unwatched)
		return 0;
	return loop_watch(&w->watch, EPOLLIN | (w->is_full || w->tls.want_write ? EPOLLOUT : 0U) |
					     (w->way == WIRE_LENT ? EPOLLPRI : 0U));
}

static BIO *new_buffer(int fd)
{
	BIO *buffer = BIO_push(must(BIO_new(BIO_f_buffer())), must(BIO_new_fd(fd, BIO_NOCLOSE)));

	BIO_set_read_buffer_size(buffer, READ_SIZE);
	BIO_set_write_buffer_size(buffer, WIRE_WRITE_MAX + RECORD_ROOM);
	return buffer;
}

/* OpenSSL's own read-ahead would move all buffered input for each record. */
static int begin_tls(struct wire *w, bool client)
{
	if (tls_begin(&w->tls, w->sock, client, "streams", w->secret) < 0)
		return -ENOMEM;
	BIO_up_ref(w->buffer);
	SSL_set_bio(w->tls.ssl, w->buffer, w->buffer);
	SSL_set_read_ahead(w->tls.ssl, 0);
	SSL_clear_mode(w->tls.ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_RELEASE_BUFFERS);
	ktls_note(&w->ktls, w->tls.ssl);
	if (client) /* send the ClientHello; a failure also shows up in the next read */
		w->up = tls_handshake(&w->tls) == 1;
	return 0;
}

static bool is_handed(int fd)
{
	int type = 0;
	socklen_t len = sizeof(type);

	return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) == 0 && type == SOCK_SEQPACKET;
}

/* With short keepalive timers, a node failure is detected as quickly on an idle connection as on a busy one. */
static void set_options(int fd)
{
	sockopt_set(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
	sockopt_set(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
	sockopt_set(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_MAX);
	sockopt_set(fd, SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BUFFER);
}

int wire_begin(struct wire *w, int fd, void (*ready)(void *of, uint32_t events), void (*expired)(void *of),
	       void *of)
{
	bool handed = is_handed(fd);
	struct handed is = {0};
	int err = 0;

	if (handed)
		fd = handed_open(&is, fd);
	if (fd < 0)
		return fd;
	*w = (struct wire){.watch = {.fd = fd, .ready = ready, .of = of},
			   .sock = fd,
			   .way = handed ? WIRE_OPENSSL : WIRE_LOCAL,
			   .buffer = new_buffer(fd),
			   .expired = expired,
			   .up = !handed,
			   .made_ms = loop_now()};
	memcpy(w->secret, is.secret, sizeof(w->secret));
	OPENSSL_cleanse(is.secret, sizeof(is.secret));
	fcntl(fd, F_SETFL, O_NONBLOCK);
	if (handed) {
		LIST_INSERT_HEAD(&wires, w, entry);
		set_options(fd);
		err = begin_tls(w, is.client);
	}
	err = err ?: watch(w);
	if (err < 0)
		wire_end(w);
	return err;
}

void wire_end(struct wire *w)
{
	if (w->watch.fd < 0)
		return;
	if (w->entry.le_prev)
		LIST_REMOVE(w, entry);
	SSL_free(w->tls.ssl);
	BIO_free_all(w->buffer);
	loop_unwatch(&w->watch);
	if (w->watch.fd != w->sock)
		close(w->watch.fd);
	close(w->sock);
	OPENSSL_cleanse(w, sizeof(*w));
	*w = WIRE_NONE;
}

void wire_stop_reading(struct wire *w)
{
	w->is_unwatched = true;
	loop_unwatch(&w->watch);
}

bool wire_stop_writing(struct wire *w)
{
	if (wire_flush(w) ? w->way == WIRE_LENT && wire_recall(w) == -EAGAIN : w->is_full)
		return false;
	shutdown(w->sock, SHUT_WR);
	return true;
}

/* The first hash from netd does not indicate a change, so it spares wires that were only just created. */
void wires_renew(uint32_t mark)
{
	static uint32_t known;
	int64_t since = known ? INT64_MAX : loop_now() - FRESH_MS;
	const struct wire *w;

	if (mark == known)
		return;
	known = mark;
	LIST_FOREACH(w, &wires, entry)
		if (w->made_ms < since)
			w->expired(w->watch.of);
}

/* ---- offload to the dynstream module ---- */

/* kTLS cannot rekey here, so the wire expires at the key's record limit. */
static void note_sent(struct wire *w, uint64_t sent)
{
	w->sent = sent;
	if (sent / SSL3_RT_MAX_PLAIN_LENGTH >= tls_records_per_key)
		w->expired(w->watch.of);
}

static int leave_openssl(struct wire *w)
{
	int err = wire_has_more(w) ? -EAGAIN : ktls_begin(&w->ktls, &w->tls);

	if (err < 0)
		return err;
	w->way = WIRE_KTLS;
	w->sent = w->tls.records * SSL3_RT_MAX_PLAIN_LENGTH;
	SSL_free(w->tls.ssl);
	w->tls = (struct tls){0};
	OPENSSL_cleanse(&w->ktls, sizeof(w->ktls));
	return 0;
}

/* Watch fd instead of the current descriptor. Take ownership of fd, unless it is w->sock. */
static int watch_instead(struct wire *w, int fd, enum wire_way way)
{
	loop_unwatch(&w->watch);
	if (w->watch.fd != w->sock)
		close(w->watch.fd);
	w->watch.fd = fd;
	w->way = way;
	BIO_set_fd(BIO_next(w->buffer), fd, BIO_NOCLOSE);
	return watch(w) < 0 ? -EPIPE : 0;
}

static int create(int module, const struct ssi_carrier_create *how)
{
	return ioctl(module, SSI_CARRIER_CREATE, how) < 0 ? -errno : 0;
}

int wire_lend(struct wire *w, const char *name, const void *begun, size_t len)
{
	struct ssi_carrier_create how = {SSI_CARRIER_VERSION, w->sock, (uintptr_t)begun, (uint32_t)len};
	_close_ int module = -1;
	int err;

	if (w->way == WIRE_RETURNS || w->has_unsent)
		return -EAGAIN;
	module = open("/dev/" SSI_CARRIER_DEVICE, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (module < 0)
		return -errno;
	snprintf(how.name, sizeof(how.name), "%s", name);
	err = create(module, &how);
	if (err == -ENOKEY &&
	    w->way == WIRE_OPENSSL) /* kTLS cannot be undone, so enable it only if nothing else failed */
		err = leave_openssl(w) ?: create(module, &how);
	w->lent_at = w->sent;
	return err ?: watch_instead(w, take_fd(module), WIRE_LENT);
}

int wire_module(const struct wire *w)
{
	return w->way == WIRE_LENT ? w->watch.fd : -1;
}

bool wire_is_wanted(struct wire *w)
{
	struct ssi_carrier_status is;

	if (ioctl(w->watch.fd, SSI_CARRIER_STATUS, &is) < 0)
		return false;
	note_sent(w, w->lent_at + is.sent);
	return !(is.flags & SSI_CARRIER_UNWANTED);
}

int wire_recall(struct wire *w)
{
	if (ioctl(w->watch.fd, SSI_CARRIER_STOP) < 0)
		return -errno;
	wire_is_wanted(w); /* account for the last bytes sent */
	w->way = WIRE_RETURNS;
	BIO_set_fd(BIO_next(w->buffer), w->sock, BIO_NOCLOSE);
	return 0;
}

/* ---- reading and writing ---- */

ssize_t wire_read(struct wire *w, void *buf, size_t len)
{
	int r = w->up ? 1 : tls_handshake(&w->tls);
	ssize_t n;

	if (r <= 0) {
		watch(w);
		return r;
	}
	w->up = true;
	if (w->tls.ssl)
		return tls_read(&w->tls, buf, len);
	n = read(w->watch.fd, buf, len);
	if (!n && w->way == WIRE_RETURNS)
		return watch_instead(w, w->sock, WIRE_KTLS) ?: -EAGAIN;
	return n < 0 ? -errno : n;
}

/* The buffer has room, so only an update of the key can make OpenSSL wait, before it takes any data. */
bool wire_write(struct wire *w, const void *buf, size_t len)
{
	/* only reads drive the handshake, since it may buffer data that epoll would not report */
	if (!w->up)
		return false;
	if (w->keeps_key && w->tls.records >= tls_records_per_key) {
		w->expired(w->watch.of);
		return false;
	}
	w->has_unsent = true;
	if (w->tls.ssl)
		return tls_write(&w->tls, buf, len) > 0;
	if (w->way == WIRE_KTLS || w->way == WIRE_RETURNS)
		note_sent(w, w->sent + len);
	return BIO_write(w->buffer, buf, (int)len) > 0;
}

/* A write can consume the socket's error, so the shutdown makes sure that the next read ends the wire. */
bool wire_flush(struct wire *w)
{
	const bool is_sent = !(w->has_unsent || w->tls.want_write) || BIO_flush(w->buffer) > 0;

	w->has_unsent = !is_sent;
	w->is_full = !is_sent && BIO_should_retry(w->buffer);
	w->tls.want_write &= !w->up;
	if (!is_sent && !w->is_full)
		shutdown(w->sock, SHUT_RDWR);
	watch(w);
	return is_sent;
}

int wire_secret(const struct wire *w, void *out, size_t len)
{
	static const char label[] = "EXPORTER-netssi-packets"; /* RFC 8446, 7.5 */

	if (!w->up || !w->tls.ssl)
		return -ENOTCONN;
	if (SSL_export_keying_material(w->tls.ssl, out, len, label, sizeof(label) - 1, nullptr, 0, 0) != 1)
		return -EPROTO;
	return !SSL_is_server(w->tls.ssl);
}

bool wire_has_more(const struct wire *w)
{
	return w->tls.ssl && (tls_has_more(&w->tls) || BIO_pending(w->buffer));
}
