// SPDX-License-Identifier: GPL-2.0
/* HTTP and HTTPS health probes; see health_http.h. */
#include "userland/run/app/health/health_http.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/util/clock.h"
#include "userland/run/app/options/health_spec.h"

#define BODY_MS 1000 /* longest wait for the rest of the response */

static char reason[160];

/*
 * The certificate is not verified: the probe connects to a local address that the certificate does not name,
 * and it sends nothing secret.
 */
static BIO *start_tls(BIO *socket)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	BIO *tls = context ? BIO_new_ssl(context, 1) : nullptr;

	SSL_CTX_free(context);
	if (tls && BIO_do_handshake(BIO_push(tls, socket)) > 0)
		return tls;
	snprintf(reason, sizeof(reason), "the TLS handshake failed: %s",
		 ERR_reason_error_string(ERR_peek_error()) ?: "the connection was closed");
	return nullptr;
}

static const char *read_status(BIO *io)
{
	char line[256] = "";
	size_t len = 0;
	int n, status;

	while (len < sizeof(line) - 1 && !strchr(line, '\n') &&
	       (n = BIO_read(io, line + len, (int)(sizeof(line) - 1 - len))) > 0)
		len += (size_t)n;
	if (sscanf(line, "HTTP/%*d.%*d %d", &status) != 1)
		return len ? "the response is not HTTP" : "the connection was closed without a response";
	snprintf(reason, sizeof(reason), "status %d", status);
	return status >= 200 && status < 400 ? nullptr : reason;
}

/*
 * Reads the response to its end, because closing a socket with unread data resets the connection, which
 * servers log as an error. The status has already decided the result, so an endless body must not cause a
 * timeout.
 */
static void skip_body(BIO *io, const struct health_http *r)
{
	int64_t left = (r->deadline_ms - monotonic_ms()) / 2;
	int64_t until = monotonic_ms() + (left < BODY_MS ? left : BODY_MS);
	char data[16384];

	while ((left = until - monotonic_ms()) > 0) {
		const struct timeval wait = {left / 1000, left % 1000 * 1000};

		setsockopt(r->fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof(wait));
		if (BIO_read(io, data, sizeof(data)) <= 0)
			return;
	}
}

/* The probe is a process of its own that exits right after this call, so nothing is freed. */
const char *health_http(const struct health_http *r)
{
	const struct linger orderly = {0};
	BIO *io = BIO_new_socket(r->fd, BIO_NOCLOSE);
	char request[HEALTH_WHAT_MAX + 128];
	const char *why;
	int len = snprintf(request, sizeof(request),
			   "GET %s HTTP/1.0\r\nHost: localhost:%d\r\nUser-Agent: netssi-health\r\n"
			   "Connection: close\r\n\r\n",
			   r->path, r->port);

	if (io && r->tls && !(io = start_tls(io)))
		return reason;
	if (!io || BIO_write(io, request, len) != len)
		return strerror(errno);
	why = read_status(io);
	skip_body(io, r);
	if (r->tls)
		BIO_ssl_shutdown(io);
	setsockopt(r->fd, SOL_SOCKET, SO_LINGER, &orderly, sizeof(orderly));
	return why;
}
