// SPDX-License-Identifier: GPL-2.0
/* Waits in the job queue, and starts the application on another node; see remote.h. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/print.h"
#include "userland/run/app/ops.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/system/logfile.h"
#include "userland/run/claim.h"
#include "userland/run/remote.h"
#include "userland/run/stdio/relay.h"

#define RETRY_MS     1000
#define BUSY_MS	     60000 /* how long a request is repeated while netd has too many clients */
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 6400
#define SEARCH_MS    15000 /* time for netd to return on either node after the stream has broken */

enum submit_state {
	SUBMIT_IDLE,
	SUBMIT_QUEUED,	 /* the job waits for `admit` */
	SUBMIT_SENDS,	 /* the request is being written to the stream */
	SUBMIT_MESSAGES, /* the other node's messages arrive, and then the result */
	SUBMIT_STATUS,	 /* the next byte is the exit status */
	SUBMIT_HELLO,	 /* the program runs, and its supervisor's hello arrives */
	SUBMIT_SEARCHES, /* the stream has broken, so netd is asked for that hello */
};

static void on_stream(struct watch *w, short revents);
static void on_timer(struct timer *t);

static struct {
	enum submit_state state;
	json_int_t ticket; /* admissions up to this one are used up or withdrawn */
	int64_t search_until_ms;
	char origin[64], node[64];
	struct watch stream;
	struct timer timer;
	char *buf; /* the request, and later the line that is being received */
	size_t len, sent;
} submit = {.stream = {.fd = -1, .fn = on_stream}, .timer = {.fn = on_timer}};

/* ---- Requests to netd ---- */

static json_t *first_result(json_t *answer)
{
	return json_array_get(json_object_get(answer, "result"), 0);
}

static json_t *call_once(const char *cmd, json_t *args, int *fd)
{
	struct jsonline netd;
	json_t *answer = nullptr;

	if (netdclient_open(&netd) == 0) {
		if (netdclient_talk(&netd, cmd, args, nullptr, nullptr, &answer) == 0 && fd)
			*fd = jsonline_take_fd(&netd);
		jsonline_close(&netd);
	}
	return answer
		       ?: error_new(KIND_NO_NETD, "start it: systemctl start netd",
				    "netd is not running on this node");
}

/* Steals `args`, and returns a new reference to the reply or to an error. */
static json_t *call(const char *cmd, json_t *args, int *fd)
{
	const int64_t deadline_ms = monotonic_ms() + BUSY_MS;
	json_t *answer = call_once(cmd, args, fd);

	/*
	 * A workflow may submit more jobs at once than netd accepts clients, and all waiting jobs call a
	 * restarted netd. The pauses are random and grow, so that refusing them does not keep netd busy.
	 */
	for (unsigned int ms = PAUSE_MIN_MS; json_object_get(answer, "busy") && monotonic_ms() < deadline_ms;
	     ms = MIN(2 * ms, PAUSE_MAX_MS)) {
		json_decref(answer);
		poll(nullptr, 0, (int)arc4random_uniform(ms));
		answer = call_once(cmd, args, fd);
	}
	json_decref(args);
	return answer;
}

/* Prints the error in `answer`, if there is one, and drops the reference. Returns -1 for an error. */
static int finish_call(json_t *answer)
{
	const char *remedy = field_text(answer, "remedy");
	int err = first_result(answer) ? 0 : -1;

	if (err < 0)
		run_say("error: %s%s%s", field_text(answer, "error"), *remedy ? "; " : "", remedy);
	json_decref(answer);
	return err;
}

/* Gets a stream to `node`, or none if that is this node. Returns the reply like call(). */
static json_t *open_stream(const char *node)
{
	json_t *answer = call("start-on",
			      json_pack("{ss sb sb}", "node", node, "shadow",
					field_int(run.opts.settings, "shadow") > 0, "withholds",
					settings_withhold(run.opts.settings)),
			      &submit.stream.fd);

	snprintf(submit.origin, sizeof(submit.origin), "%s", field_text(first_result(answer), "origin"));
	snprintf(submit.node, sizeof(submit.node), "%s", field_text(first_result(answer), "node"));
	return answer;
}

static bool node_has_failed(void)
{
	json_t *answer = call_once("nodes", nullptr, nullptr), *node;
	bool failed = first_result(answer);
	size_t i;

	json_array_foreach(json_object_get(answer, "result"), i, node)
	{
		if (!strcmp(field_text(node, "node"), submit.node))
			failed = !strcmp(field_text(node, "state"), "dead");
	}
	json_decref(answer);
	return failed;
}

/* ---- Start on another node ---- */

static void stop_watching(void)
{
	submit.state = SUBMIT_IDLE;
	loop_unwatch(&submit.stream);
	loop_timer(&submit.timer, -1);
	free(take_ptr(submit.buf));
}

static void close_stream(void)
{
	_close_ int stream = submit.stream.fd;

	stop_watching();
	submit.stream.fd = -1;
}

/* The program may have run, so not even a job is started again. */
static void stream_lost(void)
{
	close_stream();
	run_say("error: the connection to %s was lost while %s was starting there; `netctl apps` shows "
		"whether it runs",
		submit.node, run.opts.name);
	run_end(RUN_EXIT);
}

/* The name comes last, because that of a job is chosen at random. */
static json_t *options_json(void)
{
	json_t *list = json_array();

	for (int i = 0; i < run.opts.n_options; i++)
		json_array_append_new(list, json_string(run.opts.options[i]));
	json_array_append_new(list, json_sprintf("--name=%s", run.opts.name));
	return list;
}

static int build_request(void)
{
	size_t record_len, line_len;
	const char *record = start_record_text(&record_len), *notify = getenv("NOTIFY_SOCKET");
	json_t *head = json_pack("{sI ss ss so sb sb sb sI}", "submission", (json_int_t)run.submission,
				 "origin", submit.origin, "node", submit.node, "options", options_json(),
				 "no_input", relay_no_input(), "one_output", relay_one_output(), "notify",
				 notify && *notify, "record", (json_int_t)record_len);
	_free_ char *line = jsonline_text(head, &line_len);

	json_decref(head);
	submit.buf = line ? must(malloc(line_len + record_len + JSONLINE_MAX)) : nullptr;
	if (!submit.buf)
		return -1;
	memcpy(mempcpy(submit.buf, line, line_len), record, record_len);
	submit.len = line_len + record_len;
	submit.sent = 0;
	return 0;
}

static int launch(void)
{
	if (build_request() < 0) {
		run_say("error: the options are too long to be sent to %s; shorten them, or run ssi-run on "
			"that node",
			submit.node);
		return -1;
	}
	app_signals_hold(); /* they are for the program, which may already be running */
	submit.state = SUBMIT_SENDS;
	submit.stream.events = POLLOUT;
	loop_watch(&submit.stream);
	loop_timer(&submit.timer, RETRY_MS);
	return 0;
}

static void detached_started(void)
{
	char name[sizeof(run.opts.name) + sizeof(submit.node)];

	close_stream();
	if (run.opts.job) { /* the name was printed when the job was queued */
		unlink(logfile_path());
		run_end(0);
		return;
	}
	snprintf(name, sizeof(name), run.opts.share ? "%s@%s" : "%s", run.opts.name, submit.node);
	printf("%s " LOGFILE_DIR "/%s.log\n", name, name);
	run_end(print_finish(0, RUN_EXIT));
}

/* Takes over the settings that the other node has resolved, which a migration to this node needs. */
static void foreground_started(json_t *hello)
{
	char **cmd = run.opts.cmd;
	int err = opts_from_json(&run.opts, hello);

	run.opts.cmd = cmd;
	run.opts.data_node[0] = '\0';
	snprintf(run.home, sizeof(run.home), "%s", field_text(hello, "home"));
	if (err < 0 || notify_open(false) < 0) {
		stream_lost();
		return;
	}
	stop_watching();
	memcpy(run.origin, submit.origin, sizeof(run.origin));
	memcpy(run.place, submit.node, sizeof(run.place));
	run_set_state(RUN_MOVED);
	relay_begin();
	relay_stream_app(take_fd(submit.stream.fd));
	supervisor_event(json_pack("{ss ss}", "kind", "started", "state", run_state_name(run.state)));
	app_signals_release();
}

static void take_line(void)
{
	if (submit.state == SUBMIT_HELLO) {
		json_auto_t *line = json_loadb(submit.buf, submit.len, 0, nullptr);

		foreground_started(json_object_get(line, "hello"));
		return;
	}
	if (run.opts.detach && run.opts.job)
		logfile_write(submit.buf, submit.len);
	else
		fwrite(submit.buf, 1, submit.len, stderr);
	submit.len = 0;
}

static void take_byte(unsigned char c)
{
	if (submit.state == SUBMIT_STATUS) {
		close_stream();
		run_end(c);
	} else if (c == REMOTE_REQUEUE) {
		close_stream();
		submit_requeue();
	} else if (c == REMOTE_FAILED) {
		submit.state = SUBMIT_STATUS;
	} else if (c == REMOTE_STARTED && run.opts.detach) {
		detached_started();
	} else if (c == REMOTE_STARTED) {
		submit.state = SUBMIT_HELLO;
		submit.len = 0;
	} else if (submit.len < JSONLINE_MAX) {
		submit.buf[submit.len++] = (char)c;
		if (c == '\n')
			take_line();
	}
}

/* If the other node stops reading, its reply says why. */
static void send_request(int fd)
{
	ssize_t n = send(fd, submit.buf + submit.sent, submit.len - submit.sent, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 ? errno == EAGAIN : (submit.sent += (size_t)n) < submit.len)
		return;
	submit.state = SUBMIT_MESSAGES;
	submit.len = 0;
	submit.stream.events = POLLIN;
}

/*
 * The stream passes through both netds, but the start continues if one of them restarts. The hello does not show
 * whether a detached start has succeeded, so that result stays unknown.
 */
static void begin_search(void)
{
	if (run.opts.detach) {
		stream_lost();
		return;
	}
	close_stream();
	submit.state = SUBMIT_SEARCHES;
	submit.search_until_ms = monotonic_ms() + SEARCH_MS;
	loop_timer(&submit.timer, RETRY_MS);
}

static void search(void)
{
	_free_ char *app = must_format(run.opts.share ? "%s@%s" : "%s", run.opts.name, submit.node);
	json_auto_t *args = ARGUMENTS(app_hello, .app = app, .node = submit.node);
	json_auto_t *answer = call_once("app-hello", args, nullptr);
	json_t *hello = first_result(answer);

	if (field_int(hello, "submission") != run.submission) {
		if (monotonic_ms() >= submit.search_until_ms)
			stream_lost();
	} else if (field_equals(hello, "state", "starting")) {
		submit.search_until_ms = monotonic_ms() + SEARCH_MS;
	} else {
		foreground_started(hello);
	}
}

/* Reads single bytes, because what follows the reply belongs to the stdio relay. */
static void on_stream(struct watch *w, short revents)
{
	unsigned char c;
	ssize_t n = 0;

	if (submit.state == SUBMIT_SENDS) {
		send_request(w->fd);
		return;
	}
	while (w->fd >= 0 && (n = recv(w->fd, &c, 1, MSG_DONTWAIT)) == 1)
		take_byte(c);
	if (w->fd >= 0 && (n == 0 || errno != EAGAIN))
		begin_search();
}

/* ---- Job queue ---- */

static json_t *enqueue(bool again)
{
	const char *node = strcmp(run.opts.node, OPTS_NODE_AUTO) ? run.opts.node : "";
	json_t *answer =
		call("job-submit",
		     json_pack("{ss so si ss sO sb sb sb}", "name", run.opts.name, "cmd", claim_command(),
			       "uid", (int)run.opts.uid, "node", *node ? node : run.opts.data_node, "rules",
			       run.opts.rules, "data", run.opts.n_data > 0, "again", again, "shadow",
			       field_int(run.opts.settings, "shadow") > 0),
		     nullptr);

	submit.state = SUBMIT_QUEUED;
	if (first_result(answer))
		submit.ticket = field_int(first_result(answer), "ticket");
	return answer;
}

static void on_timer(struct timer *t)
{
	json_t *answer;

	if (submit.state != SUBMIT_QUEUED) {
		loop_timer(t, RETRY_MS);
		if (node_has_failed())
			stream_lost();
		else if (submit.state == SUBMIT_SEARCHES)
			search();
		return;
	}
	answer = enqueue(true);
	if (!first_result(answer))
		loop_timer(t, RETRY_MS);
	json_decref(answer);
}

void submit_requeue(void)
{
	submit.state = SUBMIT_QUEUED;
	loop_timer(&submit.timer, RETRY_MS);
	app_signals_release();
}

void submit_netd_gone(void)
{
	if (submit.state == SUBMIT_QUEUED)
		submit_requeue();
}

static void start_job(const char *node)
{
	json_t *answer = open_stream(node);

	submit.state = SUBMIT_IDLE;
	loop_timer(&submit.timer, -1);
	if (!first_result(answer))
		submit_requeue();
	else if ((submit.stream.fd < 0 ? claim_begin() : launch()) != 0)
		run_end(RUN_EXIT);
	json_decref(answer);
}

void op_admit(struct supervisor_request rq, const struct admit_request *args, int fd)
{
	const json_int_t ticket = (json_int_t)args->ticket;

	supervisor_ok(rq, nullptr);
	if (submit.state == SUBMIT_QUEUED && ticket > submit.ticket) {
		submit.ticket = ticket;
		start_job(args->node ?: "");
	}
}

/* While the job is being started on another node, the signal is kept for its program. */
void submit_signal(struct supervisor_request rq, int sig)
{
	bool waits = !app_signals_held();

	if (waits && sig != SIGKILL && !app_is_term_signal(sig)) {
		supervisor_error(rq, "wait until it runs, or cancel it with TERM",
				 "%s: the job has not started yet", run.opts.name);
		return;
	}
	/* Reply first, because the job may end. */
	supervisor_ok(rq, json_pack("{ss si so*}", "app", run.opts.name, "signal", sig, "cancelled",
				    waits ? json_true() : nullptr));
	app_signal(sig);
}

/* ---- Entry points ---- */

static int choose_node(void)
{
	json_t *answer =
		call("place", json_pack("{ss sO}", "name", run.opts.name, "rules", run.opts.rules), nullptr);

	snprintf(run.opts.node, sizeof(run.opts.node), "%s", field_text(first_result(answer), "node"));
	if (run.opts.detach && first_result(answer))
		log_notice("starting %s on %s", run.opts.name, run.opts.node);
	return finish_call(answer);
}

int submit_choose(void)
{
	if (!strcmp(run.opts.node, OPTS_NODE_AUTO) && choose_node() < 0)
		return -1;
	if (finish_call(open_stream(run.opts.node)) < 0)
		return -1;
	if (submit.stream.fd >= 0)
		return 0;
	run.opts.node[0] = '\0';
	return opts_resolve_data(&run.opts);
}

bool submit_is_used(void)
{
	return run.opts.job || run.opts.remote || *submit.node;
}

int submit_begin(void)
{
	json_t *answer;
	bool taken;

	run.submission = arc4random() | 1;
	if (!run.opts.job)
		return launch() < 0 ? RUN_EXIT : 0;
	answer = enqueue(false);
	taken = field_int(answer, "code") == KIND_NAME_TAKEN;
	if (finish_call(answer) < 0)
		return taken ? RUN_TAKEN : RUN_EXIT;
	if (run.opts.queued && write(2, "", 1) == 1 && dup2(3, 2) == 2)
		close(3);
	run_report();
	return 0;
}
