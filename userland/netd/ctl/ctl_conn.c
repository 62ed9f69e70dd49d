/* SPDX-License-Identifier: GPL-2.0 */
/*
 * One connection to the control socket. Reads the request and writes reply lines as fast as the client
 * accepts them. A long result is serialized only as the queue drains, so a slow reader does not cost a
 * second copy. Runs on the event loop thread.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "ctl_internal.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/log.h"

static void on_poll(uv_poll_t *poll, int status, int events);

static void line_free(struct ctl_output_line *l)
{
	while (l->n_fds > 0)
		close(l->fds[--l->n_fds]);
	free(l->data);
	free(l);
}

static void drop_output(struct ctl_request *r)
{
	struct ctl_output_line *l;

	while ((l = STAILQ_FIRST(&r->out))) {
		STAILQ_REMOVE_HEAD(&r->out, link);
		line_free(l);
	}
	r->queued = 0;
	while (r->n_fds > 0)
		close(r->fds[--r->n_fds]);
	json_decref(r->result);
	r->result = nullptr;
}

static void maybe_free(struct ctl_request *r)
{
	if (r->held || r->handle_open)
		return;
	jsonline_close(&r->in);
	drop_output(r);
	json_decref(r->args);
	json_decref(r->note);
	json_decref(r->kinds);
	free(r);
}

static void on_closed(uv_handle_t *handle)
{
	struct ctl_request *r = handle->data;

	r->handle_open = false;
	maybe_free(r);
}

/* Remove the connection from the event loop and the request list. maybe_free() frees it later. */
static void unlink_connection(struct ctl_request *r)
{
	struct ctl_server *c = r->ctl;

	LIST_REMOVE(r, link);
	c->n_requests--;
	c->n_unprivileged -= r->peer.uid != 0;
	r->ctl = nullptr;
	uv_poll_stop(&r->poll);
	uv_close((uv_handle_t *)&r->poll, on_closed);
	drop_output(r);
}

void ctl_conn_close_now(struct ctl_request *r)
{
	void (*closed)(void *arg) = r->closed;

	if (!r->ctl)
		return;
	unlink_connection(r);
	/* the client sees EOF now, even if a handler still holds the request */
	shutdown(r->in.fd, SHUT_RDWR);
	if (r->held && closed) {
		r->closed = nullptr;
		closed(r->closed_arg);
	}
}

/*
 * Update the poll mask: readable until the request is complete, writable while output is queued, and always
 * disconnect.
 */
static void wait_events(struct ctl_request *r)
{
	int events = UV_DISCONNECT;

	if (!r->ctl)
		return;
	if (r->state == CTL_READING)
		events |= UV_READABLE;
	if (!STAILQ_EMPTY(&r->out))
		events |= UV_WRITABLE;
	if (events != r->events)
		uv_poll_start(&r->poll, events, on_poll);
	r->events = events;
}

/* ---- output ---- */

static ssize_t send_line(struct ctl_request *r, struct ctl_output_line *l)
{
	ssize_t sent =
		fdpass_send(r->in.fd, l->data + l->done, l->len - l->done, l->fds, l->n_fds, MSG_DONTWAIT);

	if (sent < 0)
		return sent;
	while (l->n_fds > 0)
		close(l->fds[--l->n_fds]);
	return sent;
}

/*
 * Returns 0 if everything was sent, -EAGAIN if the client must read first, or another error if the client
 * is gone.
 */
static int send_queued(struct ctl_request *r)
{
	struct ctl_output_line *l;

	while ((l = STAILQ_FIRST(&r->out))) {
		ssize_t sent = send_line(r, l);

		if (sent < 0)
			return sent;
		r->deadline = 0;
		l->done += sent;
		r->queued -= sent;
		if (l->done < l->len)
			continue;
		STAILQ_REMOVE_HEAD(&r->out, link);
		line_free(l);
	}
	return 0;
}

void ctl_conn_queue_output_line(struct ctl_request *r, char *data, size_t len)
{
	struct ctl_output_line *l = calloc(1, sizeof(*l));

	if (!l) {
		free(data);
		return;
	}
	l->data = data;
	l->len = len;
	l->n_fds = r->n_fds;
	memcpy(l->fds, r->fds, sizeof(l->fds));
	r->n_fds = 0;
	STAILQ_INSERT_TAIL(&r->out, l, link);
	r->queued += len;
}

/*
 * Serialize the next chunk of the result, about CTL_PART bytes starting at element r->sent, as {"part":[…]}
 * or the final {"result":[…]}.
 */
static char *serialize_next_chunk(struct ctl_request *r, size_t *len)
{
	json_t *chunk = json_array(), *line;
	size_t bytes = 0, n = json_array_size(r->result);
	char *text;

	while (r->sent < n) {
		json_t *element = json_array_get(r->result, r->sent);
		size_t size = json_dumpb(element, nullptr, 0, JSON_COMPACT);

		if (bytes && bytes + size > CTL_PART)
			break;
		json_array_append(chunk, element);
		bytes += size + 1;
		r->sent++;
	}
	line = json_pack("{s:o}", r->sent < n ? "part" : "result", chunk);
	if ((r->cmd.flags & ~CTL_OFTEN) == CTL_MEMBER && r->ctl->gate.stale &&
	    r->ctl->gate.stale(r->ctl->gate_arg))
		json_object_set_new(line, "stale", json_true());
	text = line ? jsonline_text(line, len) : nullptr;
	json_decref(line);
	return text;
}

/*
 * Refill the empty output queue from the pending result or the event ring. Returns true if anything was
 * queued.
 */
static bool refill_queue(struct ctl_request *r)
{
	if (r->result) {
		size_t len;
		char *text = serialize_next_chunk(r, &len);

		if (!text) {
			text = strdup("{\"error\":\"the reply is too long for one "
				      "line\",\"code\":1,\"remedy\":\"request "
				      "less data\"}\n");
			len = text ? strlen(text) : 0;
			r->sent = json_array_size(r->result);
		}
		if (r->sent >= json_array_size(r->result)) {
			json_decref(r->result);
			r->result = nullptr;
		}
		if (text)
			ctl_conn_queue_output_line(r, text, len);
		return text != nullptr;
	}
	if (r->watching)
		ctl_watch_queue_pending_events(r);
	return !STAILQ_EMPTY(&r->out);
}

void ctl_conn_flush(struct ctl_request *r)
{
	int s;

	if (!r->ctl)
		return;
	do
		s = send_queued(r);
	while (s == 0 && refill_queue(r));
	if (s == -EAGAIN) {
		if (!r->deadline)
			r->deadline = uv_now(r->ctl->loop) + CTL_STALL_MS;
		wait_events(r);
	} else if (s < 0 || r->state == CTL_ENDING) {
		ctl_conn_close_now(r);
	} else {
		wait_events(r);
	}
}

void ctl_conn_close_after_flush(struct ctl_request *r)
{
	r->held = false;
	r->watching = false;
	r->closed = nullptr;
	if (!r->ctl) {
		maybe_free(r);
		return;
	}
	r->state = CTL_ENDING;
	if (STAILQ_EMPTY(&r->out))
		ctl_conn_flush(r);
}

/* Serialize {"KEY":value}, stealing `value`. Returns NULL if the value is invalid or too long. */
static char *wrap(const char *key, json_t *value, size_t *len)
{
	json_t *line = value ? json_pack("{s:o}", key, value) : nullptr;
	char *text = line ? jsonline_text(line, len) : nullptr;

	json_decref(line);
	return text;
}

static void send_event(struct ctl_request *r, char *text, size_t len)
{
	bool idle = STAILQ_EMPTY(&r->out);

	ctl_conn_queue_output_line(r, text, len);
	if (idle)
		ctl_conn_flush(r);
}

void ctl_send_event_to_client(struct ctl_request *r, json_t *event)
{
	size_t len;
	char *text = wrap("event", event, &len);

	if (!text)
		log_debug("ctl: %s: an event is too long", r->cmd.name);
	else if (!r->ctl || r->state != CTL_RUNNING || r->queued + len > CTL_QUEUE)
		free(text); /* the client is gone or too slow; only the result is essential */
	else
		send_event(r, text, len);
}

void ctl_reply_ok(struct ctl_request *r, json_t *result)
{
	if (!r->held) {
		json_decref(result);
		return;
	}
	if (result && !json_is_array(result))
		result = json_pack("[o]", result);
	if (!result)
		result = json_array();
	if (r->note)
		r->auditor->succeeded(r->note, result);
	if (r->ctl) {
		r->result = result;
		r->sent = 0;
	} else {
		json_decref(result);
	}
	ctl_conn_close_after_flush(r);
}

void ctl_fail(struct ctl_request *r, int code, const char *remedy, const char *fmt, ...)
{
	_free_ char *error = nullptr;
	json_t *line;
	char *text;
	size_t len;
	va_list ap;

	if (!r->held)
		return;
	va_start(ap, fmt);
	if (vasprintf(&error, fmt, ap) < 0)
		error = nullptr;
	va_end(ap);
	line = error_new(code, remedy, error ?: "out of memory");
	text = line ? jsonline_text(line, &len) : nullptr;
	json_decref(line);
	if (text && r->ctl)
		ctl_conn_queue_output_line(r, text, len);
	else
		free(text);
	if (r->ctl && !STAILQ_EMPTY(&r->out)) {
		r->held = false;
		r->closed = nullptr;
		r->state = CTL_ENDING;
		ctl_conn_flush(r);
		return;
	}
	ctl_conn_close_after_flush(r);
}

void ctl_reply_table_write_error(struct ctl_request *r, int status, const char *what)
{
	switch (status) {
	case -EAGAIN:
		ctl_fail(r, CTL_NO_QUORUM,
			 "nothing was changed; bring back enough voters, see `netctl nodes`",
			 "%s: the cluster has no quorum", what);
		break;
	case -ETIMEDOUT:
		ctl_fail(r, CTL_FAILED, "check the current state before you retry",
			 "%s: the outcome is unknown because this node lost contact with the cluster", what);
		break;
	case -ENOTCONN: /* check_gates() has refused a node that belongs to no cluster */
		ctl_fail(r, KIND_NOT_LIVE, "try again when `netctl status` shows this node as live",
			 "%s: this node is not a member of the cluster at the moment", what);
		break;
	case -EHOSTDOWN:
	case -EHOSTUNREACH:
		ctl_fail(r, CTL_FAILED, "`netctl nodes` shows which nodes are up", "%s: the node is down",
			 what);
		break;
	case -EEXIST:
		ctl_fail(r, CTL_FAILED, "choose another, or remove the existing one first",
			 "%s: already exists", what);
		break;
	case -ENOENT:
		ctl_fail(r, CTL_FAILED, "see `netctl status`", "%s: not found", what);
		break;
	case -ESTALE:
		ctl_fail(r, KIND_BUSY, "try again", "%s: changed concurrently by another request", what);
		break;
	default:
		ctl_fail(r, CTL_FAILED, "see `journalctl -u netd`", "%s: %s", what, strerror(-status));
	}
}

/* ---- input ---- */

static size_t total_input_bytes(struct ctl_server *c)
{
	struct ctl_request *r;
	size_t bytes = 0;

	LIST_FOREACH(r, &c->requests, link)
		bytes += r->in.size;
	return bytes;
}

/* Close a connection that never produced a valid request, with one error line. */
static void refuse(struct ctl_request *r, int code, const char *remedy, const char *error)
{
	r->held = true;
	r->state = CTL_RUNNING;
	ctl_fail(r, code, remedy, "%s", error);
}

/* Free the request's input buffer but keep the received fds. */
static void drop_input(struct ctl_request *r)
{
	free(take_ptr(r->in.buf));
	r->in.start = r->in.len = r->in.seen = r->in.size = 0;
}

static void read_request(struct ctl_request *r)
{
	json_t *request = nullptr;
	ssize_t got;
	int s;

	do {
		got = jsonline_fill(&r->in);
		if (r->peer.uid && r->in.len > CTL_REQUEST) {
			refuse(r, CTL_USAGE, "run it as root", "only root may send such a long request");
			return;
		}
		s = got > 0 ? jsonline_next(&r->in, &request) : 0;
		if (s == 0 && got > 0 && total_input_bytes(r->ctl) > CTL_INPUT) {
			refuse(r, KIND_BUSY, "try again", "netd is receiving too many long requests");
			return;
		}
	} while (got > 0 && s == 0);
	if (s == 1) {
		drop_input(r);
		ctl_dispatch_request(r, request);
		json_decref(request);
	} else if (s < 0 || got == -EPROTO || got == -ENOBUFS) {
		refuse(r, CTL_USAGE, "send one JSON object on one line of at most 1 MiB",
		       "the message is not a valid request");
	} else if (got != -EAGAIN) {
		ctl_conn_close_now(r);
	}
	wait_events(r);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct ctl_request *r = poll->data;

	if (r->state == CTL_READING && (status < 0 || events & UV_READABLE)) {
		read_request(r);
		return;
	}
	if (status == 0 && events & UV_WRITABLE)
		ctl_conn_flush(r);
	if (r->ctl && (status < 0 || events & UV_DISCONNECT))
		ctl_conn_close_now(r);
}

void ctl_conn_handle_timeout_if_due(struct ctl_request *r)
{
	if (!r->ctl || !r->deadline || uv_now(r->ctl->loop) < r->deadline)
		return;
	r->deadline = 0;
	if (!STAILQ_EMPTY(&r->out)) {
		log_debug("ctl: PID %d is not reading its reply", (int)r->peer.pid);
		ctl_conn_close_now(r);
	} else if (r->state == CTL_READING) {
		refuse(r, CTL_USAGE, "send the request right after connecting",
		       "no request was received in time");
	} else if (r->state == CTL_WAITING && r->ctl->ready) {
		ctl_run_request_handler(r);
	} else if (r->state == CTL_WAITING) {
		refuse(r, CTL_NO_NETD, "see `journalctl -u netd`", "netd is still starting");
	}
}

int ctl_conn_create_from_accepted_fd(struct ctl_server *c, int fd, const struct ucred *peer)
{
	struct ctl_request *r = calloc(1, sizeof(*r));
	int s;

	if (!r)
		return -ENOMEM;
	s = uv_poll_init(c->loop, &r->poll, fd);
	if (s < 0) {
		free(r);
		return s;
	}
	jsonline_init(&r->in, fd);
	STAILQ_INIT(&r->out);
	r->ctl = c;
	r->poll.data = r;
	r->handle_open = true;
	r->peer = *peer;
	r->deadline = uv_now(c->loop) + CTL_REQUEST_MS;
	LIST_INSERT_HEAD(&c->requests, r, link);
	c->n_requests++;
	c->n_unprivileged += peer->uid != 0;
	wait_events(r);
	return 0;
}

/* ---- accessors for handlers ---- */

void ctl_set_disconnect_callback(struct ctl_request *r, void (*closed)(void *arg), void *arg)
{
	r->closed = closed;
	r->closed_arg = arg;
}

uid_t ctl_caller_uid(const struct ctl_request *r)
{
	return r->peer.uid;
}

pid_t ctl_caller_pid(const struct ctl_request *r)
{
	return r->peer.pid;
}

int ctl_take_received_fd(struct ctl_request *r)
{
	return jsonline_take_fd(&r->in);
}

void ctl_attach_fd_to_reply(struct ctl_request *r, int fd)
{
	int own;

	if (!r->ctl || r->n_fds == JSONLINE_FDS)
		return;
	own = fcntl(fd, F_DUPFD_CLOEXEC, 3);
	if (own >= 0)
		r->fds[r->n_fds++] = own;
}

int ctl_detach_client_socket(struct ctl_request *r)
{
	int fd;

	if (!r->ctl || !STAILQ_EMPTY(&r->out))
		return -1;
	fd = take_fd(r->in.fd);
	unlink_connection(r);
	r->closed = nullptr;
	r->held = false;
	fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_NONBLOCK);
	return fd;
}
