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

#include "userland/lib/util/cleanup.h"

#define FRESH_MS	     2000 /* the first revocation hash can arrive after the first connection */
#define KEEPALIVE_IDLE_S     3	  /* idle seconds before TCP keepalive probes start */
#define KEEPALIVE_INTERVAL_S 1

static LIST_HEAD(, wire) wires = LIST_HEAD_INITIALIZER(wires); /* all wires to other nodes */

/* ---- setup and teardown ---- */

static int begin_tls(struct wire *w, bool client)
{
	if (tls_begin(&w->tls, w->watch.fd, client, "streams", w->secret) < 0)
		return -ENOMEM;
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

/*
 * Set short keepalive timers, so that a node failure is detected as quickly on an idle connection as on a
 * busy one.
 */
static void set_keepalive(int fd)
{
	const int idle = KEEPALIVE_IDLE_S, again = KEEPALIVE_INTERVAL_S;

	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &again, sizeof(again));
}

int wire_begin(struct wire *w, int fd, void (*ready)(void *of, uint32_t events), void *of)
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
			   .up = !handed,
			   .made_ms = loop_now()};
	memcpy(w->secret, is.secret, sizeof(w->secret));
	OPENSSL_cleanse(is.secret, sizeof(is.secret));
	fcntl(fd, F_SETFL, O_NONBLOCK);
	if (handed) {
		LIST_INSERT_HEAD(&wires, w, entry);
		set_keepalive(fd);
		err = begin_tls(w, is.client);
	}
	err = err ?: wire_watch(w);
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
	loop_unwatch(&w->watch);
	if (w->watch.fd != w->sock)
		close(w->watch.fd);
	close(w->sock);
	OPENSSL_cleanse(w, sizeof(*w));
	*w = WIRE_NONE;
}

void wire_stop_writing(struct wire *w)
{
	shutdown(w->sock, SHUT_WR);
	w->tls.want_write = false;
	wire_watch(w);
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
	LIST_FOREACH(w, &wires, entry) {
		if (w->made_ms >= since)
			continue;
		if (w->expired)
			w->expired(w->watch.of);
		else
			shutdown(w->sock, SHUT_RDWR);
	}
}

/* ---- offload to the dynstream module ---- */

/* kTLS cannot rekey here, so shut down the wire at the key's record limit. Its user then reconnects. */
static void note_sent(struct wire *w, uint64_t sent)
{
	w->sent = sent;
	if (sent / SSL3_RT_MAX_PLAIN_LENGTH >= tls_records_per_key)
		shutdown(w->sock, SHUT_RDWR);
}

static int leave_openssl(struct wire *w)
{
	int err = ktls_begin(&w->ktls, &w->tls);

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
	return wire_watch(w) < 0 ? -EPIPE : 0;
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

	if (w->way == WIRE_RETURNS)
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
	return 0;
}

/* ---- reading and writing ---- */

ssize_t wire_read(struct wire *w, void *buf, size_t len)
{
	int r = w->up ? 1 : tls_handshake(&w->tls);
	ssize_t n;

	if (r <= 0)
		return r;
	w->up = true;
	if (w->tls.ssl)
		return tls_read(&w->tls, buf, len);
	n = read(w->watch.fd, buf, len);
	if (!n && w->way == WIRE_RETURNS)
		return watch_instead(w, w->sock, WIRE_KTLS) ?: -EAGAIN;
	return n < 0 ? -errno : n;
}

ssize_t wire_write(struct wire *w, const void *buf, size_t len)
{
	ssize_t n;

	/* only reads drive the handshake, since it may buffer data that epoll would not report */
	if (!w->up)
		return -EAGAIN;
	if (w->tls.ssl)
		return tls_write(&w->tls, buf, len);
	n = w->way == WIRE_LENT ? write(w->watch.fd, buf, len) : send(w->sock, buf, len, MSG_NOSIGNAL);
	w->tls.want_write = n < 0 && errno == EAGAIN;
	if (n < 0)
		return -errno;
	if (w->way == WIRE_KTLS || w->way == WIRE_RETURNS)
		note_sent(w, w->sent + (uint64_t)n);
	return n;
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
	return w->tls.ssl && tls_has_more(&w->tls);
}

bool wire_is_full(const struct wire *w)
{
	return w->tls.want_write;
}

int wire_watch(struct wire *w)
{
	return loop_watch(&w->watch, EPOLLIN | (w->tls.want_write ? EPOLLOUT : 0U) |
					     (w->way == WIRE_LENT ? EPOLLPRI : 0U));
}

bool wire_is_local(const struct wire *w)
{
	return w->way == WIRE_LOCAL;
}
