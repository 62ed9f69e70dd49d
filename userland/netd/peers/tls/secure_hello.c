// SPDX-License-Identifier: GPL-2.0
/* The hello exchange at the start of a connection, and the reporting of connection failures. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "secure_int.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"

/* ---- refusals ---- */

/* Report that an outgoing connection failed before its stream began. */
static void client_fail(struct secure_conn *c, int status, const char *remedy, const char *text)
{
	secure_done_fn *done = c->done;

	c->done = nullptr;
	secure_conn_close_and_notify(c);
	if (done) {
		json_t *e = error_new(KIND_FAILED, remedy, text);

		done(c->done_arg, status, e, -1);
		json_decref(e);
	}
}

/* Log why an incoming connection failed. The peer is unauthenticated, or a member with an outdated key. */
static void server_fail(struct secure_conn *c, int status)
{
	struct secure_context *s = c->secure;
	char text[160] = "";
	const char *cause;

	if (status == -EACCES && c->expired)
		cause = "refused, the token has expired";
	else if (status == -EACCES)
		cause = "refused, wrong key or token";
	else if (status == -EPROTO)
		cause = "refused, the data is not a netssi message";
	else if (status == -ETIMEDOUT)
		cause = "refused, no hello received in time";
	else
		cause = "closed the connection before sending a hello";
	if (status == -EACCES)
		snprintf(text, sizeof(text), "%s: %s", cause, c->identity);
	if (c->state < SECURE_ASKED)
		peer_log_ratelimited(&s->log, uv_now(s->loop), c->peer, cause, text[0] ? text : nullptr);
	secure_conn_close_and_notify(c);
}

/* Report the failure in one line: to the log on a server, to the caller on a client. */
void secure_conn_fail_handshake(struct secure_conn *c, int status)
{
	char text[256];
	const char *remedy = "see netd's log on the other node";

	if (c->ended)
		return;
	if (c->server) {
		server_fail(c, status);
		return;
	}
	if (status == -EACCES) {
		snprintf(text, sizeof(text), "the node at %s refuses this key or token", c->peer);
		remedy = "use the cluster key (/etc/netssi/key) or a fresh token (netctl token)";
	} else if (status == -ECONNREFUSED) {
		snprintf(text, sizeof(text), "no netd is listening at %s", c->peer);
		remedy = "check the address, and that netd is running on that machine and is in a cluster";
	} else if (status == -ETIMEDOUT) {
		snprintf(text, sizeof(text), "no answer from %s", c->peer);
		remedy = "check the address, the cable and the firewall";
	} else if (status == -ECONNRESET) {
		snprintf(text, sizeof(text), "%s closed the connection before replying%s", c->peer,
			 c->secure->insecure
				 ? ": an encrypted cluster does this to a node that runs with --insecure"
				 : "");
		remedy = c->secure->insecure ? "start netd here without --insecure, then try again"
					     : "check that netd is running on that machine, then try again";
	} else if (status == -EPROTO) {
		snprintf(text, sizeof(text),
			 "the service at %s is not netd, or is a netd that runs with --insecure", c->peer);
		remedy = "check the address; start netd with --insecure on all nodes or on none";
	} else {
		snprintf(text, sizeof(text), "cannot communicate with %s: %s", c->peer, strerror(-status));
		if (status == -ENETUNREACH || status == -EHOSTUNREACH)
			remedy = "check the address, the cable and the routes of this machine (`ip route`)";
	}
	client_fail(c, status, remedy, text);
}

void secure_conn_log_protocol_violation(struct secure_conn *c, const char *what)
{
	peer_log_ratelimited(&c->secure->log, uv_now(c->secure->loop), c->peer, what, nullptr);
}

/* ---- hello ---- */

void secure_conn_queue_json(struct secure_conn *c, json_t *obj)
{
	char *text = json_dumps(obj, JSON_COMPACT);
	uint32_t len = text ? (uint32_t)strlen(text) : 0;

	secure_conn_buffer_append(&c->out, &len, sizeof(len));
	if (text)
		secure_conn_buffer_append(&c->out, text, len);
	OPENSSL_cleanse(text, len);
	free(text);
}

/*
 * Parse a length-prefixed JSON object. Returns 1 with a new reference in *out, 0 if the object is
 * incomplete, or a negative errno.
 */
static int parse_json(struct secure_conn *c, json_t **out)
{
	uint32_t len;

	if (c->in.len < sizeof(len))
		return 0;
	memcpy(&len, c->in.data, sizeof(len));
	if (len > SECURE_HELLO_MAX)
		return -EPROTO;
	if (c->in.len < sizeof(len) + len)
		return 0;
	*out = json_loadb(c->in.data + sizeof(len), len, JSON_REJECT_DUPLICATES, nullptr);
	if (!json_is_object(*out)) {
		json_decref(*out);
		return -EPROTO;
	}
	secure_conn_buffer_consume(&c->in, sizeof(len) + len);
	return 1;
}

/* Detach the connection from the event loop and pass it to a relay thread or to another process. */
static int make_bulk(struct secure_conn *c, int *fd)
{
	int pair[2];

	if (field_true(c->hello, "patient"))
		transport_tolerate_stalled_reader(c->net_fd);
	if (field_true(c->hello, "handed"))
		return secure_conn_hand_off_to_process(c, fd);
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
		return -errno;
	c->local_fd = pair[0];
	*fd = pair[1];
	uv_timer_stop(&c->timer);
	c->state = SECURE_STREAM;
	c->net_ready = c->local_ready = true;
	c->go_threaded = true;
	secure_conn_detach_from_loop(c);
	return 0;
}

static void client_reply(struct secure_conn *c, json_t *reply)
{
	secure_done_fn *done = c->done;
	int fd = -1, r;

	if (json_object_get(reply, "error")) {
		c->done = nullptr;
		secure_conn_close_and_notify(c);
		if (done)
			done(c->done_arg, -EREMOTEIO, reply, -1);
		return;
	}
	if (field_true(reply, "closed")) {
		secure_conn_close_and_notify(c);
	} else if (c->bulk) {
		r = make_bulk(c, &fd);
		if (r < 0) {
			secure_conn_fail_handshake(c, r);
			return;
		}
	}
	c->done = nullptr;
	if (done)
		done(c->done_arg, 0, reply, fd);
	else if (fd >= 0)
		close(fd);
	if (c->state != SECURE_STREAM)
		secure_conn_close_and_notify(c);
}

/* Returns true if the key used in the handshake is still the valid key for the peer's identity. */
static bool key_still_valid(struct secure_conn *c)
{
	uint8_t key[SECURE_KEY_BYTES];
	bool good;

	if (c->secure->insecure)
		return true;
	good = !c->secure->find_key(c->secure->arg, c->identity, key) &&
	       !CRYPTO_memcmp(key, c->key, sizeof(key));
	OPENSSL_cleanse(key, sizeof(key));
	return good;
}

/* Process received data once the connection is up: the hello on a server, the reply on a client. */
void secure_conn_process_hello(struct secure_conn *c)
{
	json_t *obj = nullptr;
	int r = parse_json(c, &obj);

	if (r < 0) {
		secure_conn_fail_handshake(c, r);
		return;
	}
	if (!r)
		return;
	if (!c->server) {
		client_reply(c, obj);
		json_decref(obj);
		return;
	}
	uv_timer_stop(&c->timer);
	secure_conn_untrack_unauthenticated(c);
	c->state = SECURE_ASKED;
	c->hello = obj;
	if (!key_still_valid(c)) {
		secure_conn_refuse_hello(
			c, 1, "use the cluster key (/etc/netssi/key) or a fresh token (netctl token)",
			"the key or token expired or was replaced during the handshake");
		return;
	}
	c->secure->hello(c->secure->arg, c, c->identity, obj);
}

int secure_conn_accept_as_fd(struct secure_conn *c, int *fd)
{
	json_t *reply = json_object();
	int r = c->ended ? -ECONNRESET : 0;

	if (!r) {
		secure_conn_queue_json(c, reply);
		r = make_bulk(c, fd);
	}
	json_decref(reply);
	if (r < 0)
		secure_conn_close_and_notify(c);
	return r;
}

void secure_conn_reply_and_close(struct secure_conn *c, json_t *reply)
{
	if (c->ended) {
		json_decref(reply);
		return;
	}
	if (!json_object_get(reply, "error"))
		json_object_set_new(reply, "closed", json_true());
	secure_conn_queue_json(c, reply);
	json_decref(reply);
	c->state = SECURE_LAST_WORDS;
	uv_timer_start(&c->timer, secure_conn_on_timeout, SECURE_TIMEOUT_MS, 0);
	secure_conn_advance_handshake(c);
}

void secure_conn_refuse_hello(struct secure_conn *c, int code, const char *remedy, const char *fmt, ...)
{
	char text[256], line[300];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	snprintf(line, sizeof(line), "refused: %s", text);
	peer_log_ratelimited(&c->secure->log, uv_now(c->secure->loop), c->peer, fmt, line);
	secure_conn_reply_and_close(c, error_new(code, remedy, text));
}

const char *secure_conn_peer_address(const struct secure_conn *c)
{
	return c->peer;
}

const char *secure_conn_transport_name(const struct secure_conn *c)
{
	return transport_negotiated_protocol_name(c->peer, c->net_fd);
}
