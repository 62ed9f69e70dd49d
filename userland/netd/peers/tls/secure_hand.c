// SPDX-License-Identifier: GPL-2.0
/*
 * Hands a connection over to another process. After the hello and its reply, netd sends nothing more on it.
 */
#include <errno.h>
#include <string.h>

#include "secure_int.h"
#include "userland/lib/proto/relay/handoff.h"

static const char label[] = "EXPORTER-netssi handed 1";

/* The reply is short and is the first data after the handshake, so the socket accepts it in one write. */
static int send_answer(struct secure_conn *c)
{
	ssize_t n = c->out.len ? secure_conn_write(c, c->out.data, c->out.len) : 0;

	return n < 0 ? (int)n : (size_t)n == c->out.len ? 0 : -EAGAIN;
}

/*
 * The client sends first, and only after it has received the reply. Neither netd can therefore have read
 * data that belongs to the other process.
 */
int secure_conn_hand_off_to_process(struct secure_conn *c, int *fd)
{
	struct handed is = {.client = !c->server};
	int r = c->in.len || secure_conn_has_buffered_input(c) ? -EPROTO : send_answer(c);

	if (!r && c->tls.ssl &&
	    !SSL_export_keying_material(c->tls.ssl, is.secret, sizeof(is.secret), label, sizeof(label) - 1,
					nullptr, 0, 0))
		r = -EPROTO;
	if (!r)
		r = handed_wrap(&is, c->net_fd);
	OPENSSL_cleanse(is.secret, sizeof(is.secret));
	if (r < 0)
		return r;
	*fd = r;
	secure_conn_close_and_notify(c);
	return 0;
}
