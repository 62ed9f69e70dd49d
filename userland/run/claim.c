// SPDX-License-Identifier: GPL-2.0
/*
 * Claims the application's name from the local netd. A restart repeats the request if netd is
 * down.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/run.h"
#include "userland/run/claim.h"
#include "userland/run/remote.h"

#define NETD_SOCKET	RUN_DIR "/netd.sock"
#define RETRY_MS	1000
#define EXTEND_MS	10000
#define START_GRACE_MS	200  /* a program that fails to start has exited by then */
#define LISTEN_GRACE_MS 3000 /* a server has usually opened its ports by then */

static struct jsonline line = {.fd = -1};
static struct watch watch;
static struct timer retry;
static bool awaits_data, started;

int claim_share_name(void)
{
	json_t *answer = nullptr;
	const char *node = nullptr;
	size_t len = strlen(run.opts.name);
	int err = netdclient_call("status", nullptr, nullptr, nullptr, &answer);

	if (err < 0)
		log_err("netd is not running on this node; start it: systemctl start netd");
	else if (json_unpack(json_array_get(json_object_get(answer, "result"), 0), "{s:s}", "node", &node) <
		 0)
		log_err("this node is not in a cluster, so --share cannot be used; see netctl status");
	else if ((size_t)snprintf(run.opts.name + len, sizeof(run.opts.name) - len, "@%s", node) >=
		 sizeof(run.opts.name) - len)
		log_err("the name '%.*s' is too long when the node name is appended; choose a shorter one "
			"with --name",
			(int)len, run.opts.name);
	else
		err = 1;
	json_decref(answer);
	return err == 1 ? 0 : RUN_EXIT;
}

static void claim_close(void)
{
	loop_unwatch(&watch);
	jsonline_close(&line);
}

static int netd_connect(void)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX, .sun_path = NETD_SOCKET};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), err;

	if (fd < 0)
		return -errno;
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0)
		return fd;
	err = -errno;
	close(fd);
	return err;
}

json_t *claim_command(void)
{
	char text[1024] = "";
	size_t len = 0;

	for (char **a = run.opts.cmd; *a && len < sizeof(text) - 1; a++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", len ? " " : "", *a);
	return jsonline_string(text, sizeof(text));
}

static json_t *request(void)
{
	const struct run_opts *o = &run.opts;
	json_auto_t *cmd = claim_command(), *data = json_array();

	for (int i = 0; i < opts_n_volumes(o); i++)
		json_array_append_new(data, jsonline_string(o->data[i], PATH_MAX));
	return json_pack("{ss so}", "cmd", app_start_command_call.name, "args",
			 ARGUMENTS(app_start, .name = o->name, .cmd = json_string_value(cmd),
				   .uid = (int)o->uid, .origin = run.origin, .home = o->localhost,
				   .former_home = o->former_home,
				   .listen = field_string(o->settings, "listen"),
				   .source = field_string(o->settings, "source"), .rules = o->rules,
				   .data = data, .share = o->share ? o->weight + 1 : 0,
				   .by_client = o->by_client, .detach = o->detach, .checked = o->health.what,
				   .again = o->again, .exited_ms = o->exited_ms, .service = o->service,
				   .courier = field_true(o->settings, SERVICE_COURIER)));
}

static void refused(json_t *answer)
{
	const char *error = field_string(answer, "error");
	const char *remedy = field_string(answer, "remedy");
	json_int_t code = field_int(answer, "code");

	claim_close();
	if (json_object_get(answer, "busy")) {
		loop_timer(&retry, RETRY_MS);
		return;
	}
	if (run.opts.job && (code == KIND_DRAINED || code == KIND_NO_QUORUM)) {
		if (run.opts.remote)
			remote_requeue();
		else
			submit_requeue();
		return;
	}
	run_say("error: %s%s%s", error ? error : "netd refused the request", remedy && *remedy ? "; " : "",
		remedy ? remedy : "");
	run_end(code == KIND_NAME_TAKEN ? RUN_TAKEN : RUN_EXIT);
}

static void extend_start(struct timer *t)
{
	if (started)
		return;
	notify_pass(START_LONGER, strlen(START_LONGER));
	loop_timer(t, EXTEND_MS);
}

static void report_suspension(const char *node)
{
	static struct timer extension = {.fn = extend_start};

	if (awaits_data)
		return;
	awaits_data = true;
	run_say("node %s is not up; %s is waiting for it, and does not start if its suspended run continues "
		"there",
		node, run.opts.name);
	run_say("if %s is lost for good, `netctl data revert %s` returns to an old copy", node,
		run.opts.name);
	run_report();
	extend_start(&extension);
}

static void handle_reply(json_t *answer)
{
	json_t *event = json_object_get(answer, "event"), *result = json_object_get(answer, "result");
	const char *node = nullptr;

	if (json_object_get(event, "drained")) {
		run_say("this node is drained; %s will be restarted after `netctl resume`", run.opts.name);
		return;
	}
	if (field_string(event, "suspended")) {
		report_suspension(field_text(event, "suspended"));
		return;
	}
	if (event)
		return;
	if (!result) {
		if (!started)
			refused(answer);
		return;
	}
	if (json_unpack(json_array_get(result, 0), "{s:s}", "node", &node) == 0 && !run.origin[0])
		snprintf(run.origin, sizeof(run.origin), "%s", node);
	claim_close();
}

static void netd_event(struct watch *w, short revents)
{
	ssize_t n = jsonline_fill(&line);
	json_t *answer;
	int r = 0;

	while (n > 0 && line.fd >= 0 && (r = jsonline_next(&line, &answer)) > 0) {
		handle_reply(answer);
		json_decref(answer);
	}
	if (line.fd < 0 || (r >= 0 && (n > 0 || n == -EAGAIN)))
		return;
	claim_close();
	if (started)
		return;
	if (run.opts.again || awaits_data) {
		loop_timer(&retry, RETRY_MS);
		return;
	}
	run_say("error: netd exited while %s was starting; see: journalctl -u netd", run.opts.name);
	run_end(RUN_EXIT);
}

static int send_claim(void)
{
	int fd = netd_connect(), err;
	json_t *rq;

	if (fd < 0)
		return fd;
	jsonline_init(&line, fd);
	rq = request();
	err = jsonline_send(&line, rq, nullptr, 0);
	json_decref(rq);
	if (err < 0 && err != -EPIPE && err != -ECONNRESET) { /* otherwise netd's reply says why it closed */
		jsonline_close(&line);
		return err;
	}
	watch = (struct watch){.fd = fd, .events = POLLIN, .fn = netd_event};
	loop_watch(&watch);
	return 0;
}

static void retry_claim(struct timer *t)
{
	if (!started && send_claim() < 0)
		loop_timer(t, RETRY_MS);
}

int claim_begin(void)
{
	int err;

	retry.fn = retry_claim;
	err = send_claim();
	if (err < 0 && run.opts.again)
		loop_timer(&retry, RETRY_MS);
	if (err == 0 || run.opts.again)
		return 0;
	if (err == -EACCES || err == -EPERM)
		log_err("%s: %s; run as root", NETD_SOCKET, strerror(-err));
	else
		log_err("netd is not running on this node; start it: systemctl start netd");
	return RUN_EXIT;
}

static void on_grace_timeout(struct timer *t)
{
	if (lifecycle_is_starting() || run.refused)
		loop_timer(t, START_GRACE_MS);
	else if (run.state != RUN_EXITED)
		run_report();
}

void claim_started(bool ports_full)
{
	static struct timer look = {.fn = on_grace_timeout};

	started = true;
	if (run.user_away)
		remote_started();
	if (run.opts.again)
		run_to_null(2, 2);  /* this is the log, which may be rotated from now on */
	if (!run.opts.data_node[0]) /* otherwise success is reported after the migration to the data node */
		loop_timer(&look, ports_full ? LISTEN_GRACE_MS : START_GRACE_MS);
	start_at_data();
}
