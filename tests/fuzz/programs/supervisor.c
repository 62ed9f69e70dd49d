// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the supervisor's handling of requests from netd, with every request type in every state. control.c
 * is #included to reach its static symbols. The operations on the application are stubs.
 */
#include "userland/run/app/control.c"

#include "tests/fuzz/fuzz.h"
#include "ckpt/root/app_volume.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/localhost/home.h"
#include "userland/run/app/start/command_check.h"
#include "userland/run/app/start/node_setup.h"
#include "userland/run/claim.h"
#include "userland/run/enter.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/migrate/migrate.h"
#include "userland/run/remote.h"
#include "userland/run/requests.h"
#include "userland/run/shadow/inbox.h"
#include "userland/run/shadow/loan.h"
#include "userland/run/shadow/rounds.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/system/logfile.h"

struct run run;
static unsigned int asked; /* request counter; selects success or failure in the stubs */

void run_say(const char *fmt, ...)
{
}
void run_end(int code)
{
	run.state = RUN_EXITED;
}
void app_find_pids(void)
{
}
json_t *health_json(void)
{
	return NULL;
}
int home_begin(void)
{
	return 0;
}
bool app_is_term_signal(int sig)
{
	return sig == SIGTERM;
}
int command_check(void)
{
	return 0;
}
void inbox_requester_gone(unsigned int conn)
{
}
void loan_requester_gone(unsigned int conn)
{
}
void loan_withdraw(void)
{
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
void health_pause(void)
{
}
void health_pause_briefly(void)
{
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
bool logfile_is_of_job(void)
{
	return false;
}
size_t logfile_size(void)
{
	return 0;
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
const char *lifecycle_obstacle(bool freezes)
{
	return freezes && asked % 5 == 0 ? "the application is reloading" : NULL;
}

json_t *rounds_status(void)
{
	return NULL;
}
bool rounds_are_dumping(void)
{
	return asked % 11 == 0;
}
bool rounds_have_tracking(void)
{
	return asked % 3 == 0;
}
void rounds_yield(void)
{
}
void rounds_report(void)
{
}
void rounds_take_reply(json_t *line)
{
}
void inbox_end(void)
{
}
void enter_end_sessions(void)
{
}
bool migrate_refuses_step(struct supervisor_request rq)
{
	return false;
}

/* The handlers in requests.c replace these weak stubs. */
#define SUPERVISOR_OP(id, name, type, ...)                                                                \
	__attribute__((weak)) void op_##id(struct supervisor_request rq, const struct type *args, int fd) \
	{                                                                                                 \
		stub_request(rq, args->json, fd);                                                         \
	}
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/supervisor/message_list.h"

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
	c->w = (struct watch){.fd = fd, .events = POLLIN, .fn = conn_event, .arg = c};
	loop_watch(&c->w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz_stream s;

	if (fuzz_open(&s, data, size, 1) < 0)
		return 0;
	run = (struct run){.state = RUN_STARTING + size % (RUN_STATES - RUN_STARTING)};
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
