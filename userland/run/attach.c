// SPDX-License-Identifier: GPL-2.0
#include "userland/run/attach.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/run.h"
#include "userland/run/requests.h"

static bool has_no_socket;

/* Returns the hello of the application that an earlier start of the same command has left running, or NULL. */
static json_t *find_own_application(void)
{
	json_auto_t *args = ARGUMENTS(app_hello, .app = run.opts.name), *answer = nullptr;
	json_auto_t *line = request_handlers.hello();
	json_t *ours = json_object_get(line, "hello"), *its;

	if (netdclient_call("app-hello", args, nullptr, nullptr, &answer) < 0)
		return nullptr;
	its = json_array_get(json_object_get(answer, "result"), 0);
	return json_equal(json_object_get(its, "cmd"), json_object_get(ours, "cmd")) &&
			       field_int(its, "uid") == run.opts.uid
		       ? json_incref(its)
		       : nullptr;
}

/* Passes one end of a stream to the supervisor on this node. Returns the other end, or -errno. */
static int open_local_stream(void)
{
	json_auto_t *request = REQUEST(stdio), *line = nullptr;
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_cleanup_(jsonline_close) struct jsonline to;
	int ends[2];

	supervisor_meets_shadow(true); /* this supervisor needs the name, and can keep the next shadow */
	snprintf(sa.sun_path, sizeof(sa.sun_path), SUPERVISOR_DIR "/%s", run.opts.name);
	jsonline_init(&to, socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
	if (connect(to.fd, (struct sockaddr *)&sa, sizeof(sa)) < 0)
		return -ENOENT;
	if (jsonline_recv(&to, &line) <= 0 ||
	    (!field_equals(json_object_get(line, "hello"), "state", "running") &&
	     !field_equals(json_object_get(line, "hello"), "state", "paused")))
		return -EBUSY;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
		return -errno;
	json_object_set_new(request, "fd", json_true());
	jsonline_send(&to, request, &ends[1], 1);
	close(ends[1]);
	do
		json_decref(take_ptr(line));
	while (jsonline_recv(&to, &line) > 0 && !json_object_get(line, "id"));
	if (json_object_get(line, "ok"))
		return ends[0];
	close(ends[0]);
	return -EBUSY;
}

/* netd provides the stream to another node as soon as it finds this supervisor's socket. */
static void connect_through(int stream)
{
	relay_attach();
	if (stream >= 0)
		relay_stream_app(stream);
	has_no_socket = stream != -ENOENT || supervisor_listen(&request_handlers) < 0;
}

void attach_again(void)
{
	if (has_no_socket && relay_app_lost())
		connect_through(open_local_stream());
}

bool attach_begin(const struct relay_events *events)
{
	struct run_opts *o = &run.opts;
	bool is_unit = getenv("INVOCATION_ID") && !o->detach && !o->job && !o->remote;
	json_auto_t *hello = is_unit ? find_own_application() : nullptr;
	_close_ int stream = hello ? open_local_stream() : -EBUSY;
	char **cmd = o->cmd;

	if ((stream < 0 && stream != -ENOENT) || opts_from_json(o, hello) < 0)
		return false;
	o->cmd = cmd;
	o->data_node[0] = '\0';
	field_copy(hello, "origin", run.origin, sizeof(run.origin));
	field_copy(hello, "home", run.home, sizeof(run.home));
	field_copy(hello, "node", run.place, sizeof(run.place));
	run.since_ms = field_int(hello, "since");
	run_set_state(RUN_MOVED);
	relay_init(RELAY_REAL, events);
	relay_begin();
	connect_through(take_fd(stream));
	run_say("%s is already running on %s; this unit controls it again", o->name, run.place);
	notify_open(false);
	notify_pass("READY=1", strlen("READY=1"));
	return true;
}
