// SPDX-License-Identifier: GPL-2.0
/*
 * Request handling. The fd of a struct netssi is an epoll instance that contains the connections of its
 * requests and an eventfd. The eventfd keeps it readable while a completion is undelivered, so a request
 * that fails before it is sent also completes from the caller's event loop.
 */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "userland/api/api.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"

#define EVENTS_AT_ONCE 16

struct request {
	LIST_ENTRY(request) link;
	struct netssi *h;
	int id;
	struct jsonline line; /* fd is -1 when not connected */
	json_t *parts;
	struct request_call call;
	char *app;
	bool over; /* status and result are final but not yet delivered */
	int status;
	struct netssi_result *result;
};

struct netssi {
	int epoll, wake;
	int last_id;
	loss_set accept;
	bool dispatching;
	LIST_HEAD(, request) requests;
};

/* ---- Allocation and cleanup ---- */

static void request_close(struct request *r)
{
	if (r->line.fd >= 0) {
		epoll_ctl(r->h->epoll, EPOLL_CTL_DEL, r->line.fd, nullptr);
		jsonline_close(&r->line);
	}
	r->line.fd = -1;
}

static void request_free(struct request *r)
{
	LIST_REMOVE(r, link);
	request_close(r);
	json_decref(r->parts);
	netssi_result_free(r->result);
	free(r->app);
	free(r);
}

int netssi_new(struct netssi **out)
{
	struct netssi *h = calloc(1, sizeof(*h));
	struct epoll_event e = {.events = EPOLLIN};
	int err;

	if (!h)
		return -ENOMEM;
	h->epoll = epoll_create1(EPOLL_CLOEXEC);
	h->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (h->epoll >= 0 && h->wake >= 0 && epoll_ctl(h->epoll, EPOLL_CTL_ADD, h->wake, &e) == 0) {
		*out = h;
		return 0;
	}
	err = -errno;
	close_fd(&h->epoll);
	close_fd(&h->wake);
	free(h);
	return err;
}

void netssi_free(struct netssi *h)
{
	if (!h)
		return;
	while (!LIST_EMPTY(&h->requests))
		request_free(LIST_FIRST(&h->requests));
	close(h->epoll);
	close(h->wake);
	free(h);
}

int netssi_fd(const struct netssi *h)
{
	return h->epoll;
}

int netssi_accept(struct netssi *h, const char *kind)
{
	if (kind && !kind_is_loss(kind_from_name(kind)))
		return -EINVAL;
	h->accept = kind ? h->accept | loss_set_of(kind_from_name(kind)) : 0;
	return 0;
}

static struct request *request_find(struct netssi *h, int id)
{
	struct request *r;

	LIST_FOREACH(r, &h->requests, link)
		if (r->id == id)
			return r;
	return nullptr;
}

int netssi_cancel(struct netssi *h, int id)
{
	struct request *r = request_find(h, id);

	if (!r)
		return -ENOENT;
	request_free(r);
	return 0;
}

/* ---- Completion ---- */

int result_fail(struct netssi_result *r, int status, const char *error, const char *remedy)
{
	json_decref(r->objects);
	r->objects = nullptr;
	free(r->error);
	free(r->remedy);
	r->error = strdup(error);
	r->remedy = strdup(remedy);
	return status;
}

static void request_complete(struct request *r)
{
	uint64_t one = 1;

	request_close(r);
	r->over = true;
	if (write(r->h->wake, &one, sizeof(one)) < 0)
		return; /* the counter is full, so the eventfd is already readable */
}

static void request_fail(struct request *r, int status, const char *error, const char *remedy)
{
	r->status = result_fail(r->result, status, error, remedy);
	request_complete(r);
}

/* Fails a request for which netd sent no reply. */
static void request_broken(struct request *r, int err)
{
	switch (err) {
	case -ENOENT:
	case -ECONNREFUSED:
	case -ENOTCONN:
		request_fail(r, -ENOTCONN, "netd is not running on this node", "systemctl start netd");
		break;
	case -EACCES:
		request_fail(r, -EACCES, "no permission to connect to netd",
			     "run as root or, for read-only access, as a member of the group netssi");
		break;
	case -EPIPE:
	case -ECONNRESET:
		request_fail(r, -EPIPE, "netd closed the connection before it replied",
			     "check whether the request took effect before you repeat it");
		break;
	case -EINVAL:
		request_fail(r, -EINVAL, "invalid argument", "see libnetssi(3)");
		break;
	case -EAGAIN:
		request_fail(r, -EAGAIN, "netd is not accepting connections at the moment", "try again");
		break;
	default:
		request_fail(r, err, strerror(-err), "see `journalctl -u netd`");
	}
}

/* Maps an error code from netd, which is also netctl's exit status, to -errno. */
static int status_of(json_int_t code)
{
	static const int of[] = {-ECANCELED, -ECANCELED, -EINVAL, -EAGAIN, -ENOTCONN};

	return code > 0 && code < (json_int_t)(ARRAY_SIZE(of)) ? of[code] : -ECANCELED;
}

static void request_answered(struct request *r, json_t *answer)
{
	const char *error = field_string(answer, "error");
	const char *remedy = field_string(answer, "remedy");
	const char *loss = field_string(json_array_get(r->parts, 0), "unaccepted_loss");

	if (loss) {
		request_fail(r, -EIO, loss, "check the application; `netctl history` lists its losses");
		return;
	}
	if (error) {
		request_fail(r, status_of(field_int(answer, "code")), error, remedy ?: "");
		return;
	}
	r->result->objects = take_ptr(r->parts);
	if (r->call.look)
		r->status = r->call.look(r->result, r->app);
	request_complete(r);
}

/* ---- Submission and dispatch ---- */

static int request_send(struct request *r, json_t *args)
{
	struct epoll_event e = {.events = EPOLLIN, .data.ptr = r};
	json_t *line;
	int fd, err;

	if (!args)
		return -EINVAL;
	fd = netdclient_connect(SOCK_NONBLOCK);
	if (fd < 0)
		return fd;
	jsonline_init(&r->line, fd);
	line = netdclient_request(r->call.cmd, args);
	err = line ? jsonline_send_now(&r->line, line, nullptr, 0) : -EINVAL;
	json_decref(line);
	if (err == 0 && epoll_ctl(r->h->epoll, EPOLL_CTL_ADD, fd, &e) < 0)
		err = -errno;
	return err;
}

int request_make(struct netssi *h, struct request_call call)
{
	struct request *r = calloc(1, sizeof(*r));
	int err;

	if (r) {
		r->h = h;
		r->line.fd = -1;
		r->call = call;
		r->parts = json_array();
		r->result = result_new(nullptr);
		r->app = call.app ? strdup(call.app) : nullptr;
	}
	if (!r || !r->parts || !r->result || (call.app && !r->app)) {
		if (r) {
			json_decref(r->parts);
			netssi_result_free(r->result);
		}
		free(r);
		json_decref(call.args);
		return -ENOMEM;
	}
	r->id = h->last_id = h->last_id == INT32_MAX ? 1 : h->last_id + 1;
	LIST_INSERT_HEAD(&h->requests, r, link);
	json_object_set_new(call.args, "accept", loss_set_to_json(h->accept));
	err = request_send(r, call.args);
	json_decref(call.args);
	if (err < 0)
		request_broken(r, err);
	return r->id;
}

static void request_event(void *arg, json_t *event)
{
	struct request *r = arg;
	struct netssi_result step = {0};

	/*
	 * Events without "step" are not progress reports; they say, for example, that the request is
	 * waiting for quorum.
	 */
	if (!r->call.progress || !json_object_get(event, "step"))
		return;
	step.objects = json_pack("[O]", event);
	r->call.progress(r->call.arg, &step);
	json_decref(step.objects);
}

/* Looks up `id` again after each line, because a callback may have cancelled the request. */
static void request_readable(struct netssi *h, int id)
{
	struct request *r = request_find(h, id);
	ssize_t n = jsonline_fill(&r->line);
	int got = 1, last = 0;

	while (n > 0 && got > 0 && !last) {
		json_t *line = nullptr;

		got = jsonline_next(&r->line, &line);
		if (got > 0)
			last = netdclient_take(line, r->parts, request_event, r);
		r = request_find(h, id);
		if (r && last > 0)
			request_answered(r, line);
		json_decref(line);
		if (!r)
			return;
	}
	if (got < 0 || last < 0)
		request_broken(r, -EPROTO);
	else if (!last && n <= 0 && n != -EAGAIN)
		request_broken(r, n ? (int)n : -EPIPE);
}

static int deliver_completions(struct netssi *h)
{
	struct request *r, *found;
	int told = 0, left = 0;

	/*
	 * Requests submitted by a callback are delivered by the next dispatch. They may fail immediately,
	 * which could make this loop endless.
	 */
	LIST_FOREACH(r, &h->requests, link)
		left += r->over && r->call.done;
	while (left--) {
		found = nullptr;
		LIST_FOREACH(r, &h->requests, link)
			if (r->over && r->call.done)
				found = r;
		if (!found)
			break;
		/* Unlink the request first, so that the callback cannot cancel it. */
		LIST_REMOVE(found, link);
		found->call.done(found->call.arg, found->status, found->result);
		LIST_INSERT_HEAD(&h->requests, found, link);
		request_free(found);
		told++;
	}
	return told;
}

int netssi_dispatch(struct netssi *h)
{
	struct epoll_event events[EVENTS_AT_ONCE];
	int ids[EVENTS_AT_ONCE], n, told;
	uint64_t wakes;

	if (h->dispatching)
		return -EDEADLK;
	h->dispatching = true;
	n = epoll_wait(h->epoll, events, EVENTS_AT_ONCE, 0);
	for (int i = 0; i < n; i++)
		ids[i] = events[i].data.ptr ? ((struct request *)events[i].data.ptr)->id : 0;
	if (read(h->wake, &wakes, sizeof(wakes)) < 0)
		wakes = 0; /* no wakeup was pending */
	for (int i = 0; i < n; i++)
		if (ids[i] && request_find(h, ids[i]))
			request_readable(h, ids[i]);
	told = deliver_completions(h);
	h->dispatching = false;
	return told;
}

int netssi_wait(struct netssi *h, int id, int timeout_ms, struct netssi_result **out)
{
	long long until = monotonic_ms() + timeout_ms;
	struct request *r = request_find(h, id);
	int status;

	if (h->dispatching)
		return -EDEADLK;
	if (!r || r->call.done)
		return -ENOENT;
	while (r && !r->over) {
		struct pollfd p = {.fd = h->epoll, .events = POLLIN};
		long long left = timeout_ms < 0 ? -1 : until - monotonic_ms();

		if (timeout_ms >= 0 && left <= 0)
			return -ETIMEDOUT;
		if (poll(&p, 1, (int)left) > 0)
			netssi_dispatch(h);
		r = request_find(h, id);
	}
	if (!r)
		return -ENOENT;
	status = r->status;
	if (out)
		*out = take_ptr(r->result);
	request_free(r);
	return status;
}
