// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the supervisor's handling of requests from netd, with every request type in every state. The source
 * files are #included to reach their static symbols. The operations on the application are stubs.
 */
#include "userland/run/app/control.c"
#include "userland/run/requests.c"

#include "tests/fuzz/fuzz.h"

struct run run;
static unsigned int asked; /* request counter; selects success or failure in the stubs */

void run_say(const char *fmt, ...)
{
}
void run_end(int code)
{
	run.state = RUN_EXITED;
}
const char *run_state_name(enum run_state s)
{
	return s == RUN_RUNNING ? "running" : "another";
}
void app_find_pids(void)
{
}
json_t *health_json(void)
{
	return NULL;
}
void home_begin(bool wait)
{
}
bool app_is_term_signal(int sig)
{
	return sig == SIGTERM;
}
void submit_netd_gone(void)
{
}
struct app_volume app_volume;
int app_volume_used_percent(pid_t pid)
{
	return 0;
}
void app_terminate(void)
{
}
void claim_started(bool ports_full)
{
}
bool health_has_passed_within(int64_t ms)
{
	return ms > 0;
}
void health_end_wanted(void)
{
}
void health_request(const char *op)
{
	(void)strlen(op);
}
int app_prepare(void)
{
	return run.state == RUN_STARTING ? 0 : -EBUSY;
}
int app_start(void)
{
	run.state = RUN_RUNNING;
	return 0;
}
bool app_signals_held(void)
{
	return false;
}

void app_signal(int sig)
{
	fuzz_check(sig >= 1 && sig <= 64);
}
int logfile_open(const char *name, int fresh)
{
	return 0;
}
void relay_stream_gone(int status)
{
}
const char *logfile_path(void)
{
	return "/nowhere";
}
json_t *logfile_lines(size_t max)
{
	return json_array();
}

/* Stub handler that alternates between error and success replies. */
static void stub_request(struct supervisor_request rq, json_t *args, int fd)
{
	(void)strlen(json_string_value(json_object_get(args, "dir")) ?: "");
	if (fd >= 0)
		close(fd);
	if (asked++ % 2)
		supervisor_ok(rq, json_pack("{sI}", "bytes", rq.id));
	else
		supervisor_error(rq, json_string_value(json_object_get(args, "dir")), "cannot: %s",
				 json_string_value(json_object_get(args, "criu")) ?: "");
}

void submit_admit(struct supervisor_request rq, json_t *args, int fd)
{
	stub_request(rq, args, fd);
}

void submit_signal(struct supervisor_request rq, int sig)
{
	fuzz_check(sig >= 1 && sig <= 64);
	supervisor_ok(rq, json_object());
}

int node_setup(void)
{
	return asked % 7 ? 0 : -EROFS;
}
bool lifecycle_may_be_unready(void)
{
	return false;
}
bool lifecycle_refuses(struct supervisor_request rq, const char *op)
{
	return false;
}
void lifecycle_reload(struct supervisor_request rq, json_t *args, int fd)
{
	stub_request(rq, args, fd);
}

json_t *rounds_status(void)
{
	return NULL;
}
bool rounds_intercept(struct supervisor_request rq, const char *op)
{
	return false;
}
void rounds_report(void)
{
}
void rounds_take_reply(json_t *line)
{
}
void inbox_before(const char *op)
{
}

void enter_before(const char *op, json_t *args)
{
}
void enter_request(struct supervisor_request rq, json_t *args, int fd)
{
	stub_request(rq, args, fd);
}

#define SUPERVISOR_OP(id, name, type, ...)                                               \
	void migrate_##id(struct supervisor_request rq, const struct type *args, int fd) \
	{                                                                                \
		stub_request(rq, args->json, fd);                                        \
	}
#include "userland/lib/proto/supervisor/message_list.h"

void freeze_app(struct supervisor_request rq, json_t *args, int fd)
{
	run.state = RUN_FROZEN_BY_USER;
	stub_request(rq, args, fd);
}
void freeze_thaw(struct supervisor_request rq, json_t *args, int fd)
{
	stub_request(rq, args, fd);
	freeze_over();
}
void freeze_over(void)
{
	run.state = RUN_RUNNING;
}
void migrate_requester_gone(unsigned int conn)
{
	(void)conn;
}

static void connected(int fd)
{
	struct conn *c = &conns[0];

	handlers = &request_handlers;
	jsonline_init(&c->line, fd);
	c->serial = ++last_serial;
	c->leave = false;
	c->w = (struct watch){.fd = fd, .events = POLLIN, .fn = conn_event, .arg = c};
	loop_watch(&c->w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz_stream s;

	if (fuzz_open(&s, data, size, 1) < 0)
		return 0;
	run = (struct run){.state = size % 3 == 2 ? RUN_MOVED : size % 3 ? RUN_RUNNING : RUN_STARTING};
	asked = (unsigned int)(size / 3);
	connected(s.fd);
	while (conns[0].serial && fuzz_next(&s)) {
		conn_event(&conns[0].w, POLLIN);
		supervisor_event(json_pack("{ss}", "kind", "progress"));
		fuzz_drain(&s);
	}
	if (conns[0].serial)
		conn_close(&conns[0]);
	fuzz_close(&s);
	return 0;
}
