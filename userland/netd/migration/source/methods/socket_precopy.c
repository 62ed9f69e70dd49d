// SPDX-License-Identifier: GPL-2.0
#include "socket_precopy.h"

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/migration/source/source.h"

#define CONNECTIONS_MIN	 256	      /* fewer are connected while CRIU dumps */
#define CONNECTION_BYTES 136	      /* in a list, which --bandwidth must let pass within a second */
#define ALLOWANCE_BYTES	 (4ULL << 30) /* adds 17 s to pause_ms, because the supervisor reports no progress */
#define PRECOPY_MS	 60000

bool move_sockets_wants_precopy(const struct move_source *s)
{
	const json_int_t n = field_int(s->checked.size, "connections");

	return s->plan.fastpath && !s->onto.id && n >= CONNECTIONS_MIN &&
	       (!s->bandwidth || s->bandwidth / CONNECTION_BYTES >= (uint64_t)n);
}

static void on_sent(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_source *s = arg;

	s->sent.bytes += DECODE(bytes_reply, ok).bytes;
	step_runner_deliver_reply(&s->steps, status, ok, error);
}

static void on_stream(void *arg, int status, int fd)
{
	struct move_source *s = arg;
	_close_ int stream = fd;

	if (status < 0 || !s->netd->moves || move_source_must_stop_steps(s))
		step_runner_deliver_reply(&s->steps, 0, nullptr, nullptr);
	else
		supervisor_send_request(move_source_find_supervisor(s), REQUEST(sockets_send), stream,
					PRECOPY_MS, on_sent, s);
}

static bool precopy(void *arg)
{
	struct move_source *s = arg;
	json_auto_t *hello = nullptr;

	if (!move_sockets_wants_precopy(s))
		return false;
	pause_watchdog_set_wait_condition(s->pause, ALLOWANCE_BYTES, "the connections are pre-copied");
	hello = ENCODE(move_stream, .move = {s->app, s->id}, .patient = true);
	move_bulk_open_stream(s->netd, &s->bulk, s->dst, move_sockets_call.name, hello, on_stream, s);
	return true;
}

const struct operation_step source_sockets = {.begin = precopy, .what = "cannot pre-copy the connections"};
