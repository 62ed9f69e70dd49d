// SPDX-License-Identifier: GPL-2.0
/* `ssi-run --remote` starts an application for an ssi-run on another node; see remote.h. */
#include "userland/run/remote.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/requests.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/enter.h"

static json_t *request; /* kept, because run.opts points to its strings */

/*
 * Leaves netd's child, and makes the stream the destination of messages and of run_report(). stdout keeps
 * netd's log for later messages.
 */
static int take_stream(void)
{
	pid_t pid = fork();

	if (pid > 0)
		_exit(0);
	close_range(3, ~0U, 0);
	run.report = fcntl(0, F_DUPFD_CLOEXEC, 3);
	fcntl(run.report, F_SETFL, 0);
	dup2(0, 2);
	run_to_null(0, 0);
	log_init("ssi-run", LOG_INFO);
	return pid < 0 ? -1 : 0;
}

static int read_record(struct jsonline *from, size_t len)
{
	const char *rest;
	size_t have = jsonline_rest(from, &rest);
	_free_ char *text = have <= len && len <= START_RECORD_MAX ? must(malloc(len + 1)) : nullptr;

	if (!text)
		return -EPROTO;
	memcpy(text, rest, have);
	if (have < len && recv(from->fd, text + have, len - have, MSG_WAITALL) != (ssize_t)(len - have))
		return -EPIPE;
	return start_record_adopt(take_ptr(text), len, &run.opts);
}

static int read_request(bool may_enter)
{
	const char *origin, *node;
	static char prefix[96];
	struct jsonline from;
	json_int_t len;
	int err = -EPROTO;

	jsonline_init(&from, dup(run.report));
	if (jsonline_recv(&from, &request) > 0 && json_object_get(request, "enter")) {
		if (may_enter)
			enter_forward(request, from.fd);
		else
			log_err("the netd.conf of the application's node has exec = no; run netctl enter "
				"there");
		_exit(0);
	}
	if (json_unpack(request, "{ss ss sI}", "origin", &origin, "node", &node, "record", &len) == 0)
		err = read_record(&from, (size_t)len);
	jsonline_close(&from);
	if (err < 0)
		return err;
	snprintf(run.origin, sizeof(run.origin), "%s", origin);
	run.submission = (uint32_t)field_int(request, "submission");
	snprintf(prefix, sizeof(prefix), "ssi-run: %.63s", node);
	log_init(prefix, LOG_INFO);
	return 0;
}

/* Parses the user's options, followed by the command of the start record. */
static int parse_options(void)
{
	static char **argv;
	json_t *options = json_object_get(request, "options"), *word;
	size_t words = 0, argc = 0, i;

	definition_convert(request); /* COMPAT(0.6): its ssi-run passes abbreviated options on */
	while (run.opts.cmd[words])
		words++;
	argv = must(calloc(json_array_size(options) + words + 3, sizeof(*argv)));
	argv[argc++] = (char *)"ssi-run";
	json_array_foreach(options, i, word) argv[argc++] = (char *)(json_string_value(word) ?: "");
	argv[argc++] = (char *)"--";
	memcpy(argv + argc, run.opts.cmd, words * sizeof(*argv));
	return opts_parse(&run.opts, (int)(argc + words), argv) == OPTS_RUN ? 0 : -1;
}

int remote_receive(bool may_enter)
{
	int err = take_stream() < 0 ? -EAGAIN : read_request(may_enter);

	if (err < 0) {
		log_err("cannot receive the start request: %s; --remote is for use by netd only",
			strerror(-err));
		return -1;
	}
	err = start_record_enter_directory(&run.opts);
	if (err < 0) {
		log_err("cannot change to the directory %s: %s; run ssi-run in a directory that also exists "
			"on this node",
			run.opts.cwd, strerror(-err));
		return -1;
	}
	return parse_options();
}

int remote_attach(void)
{
	int err = notify_open(true);

	if (!field_true(request, "notify") && !lifecycle_needs_notify())
		unsetenv("NOTIFY_SOCKET");
	if (field_true(request, "no_input"))
		relay_set_no_input();
	if (field_true(request, "one_output"))
		relay_set_one_output();
	run.opts.supervisor = run.user_away = true;
	return err;
}

void remote_started(void)
{
	struct jsonline to = {.fd = fcntl(run.report, F_DUPFD_CLOEXEC, 3)};
	json_t *hello = request_handlers.hello();

	dup2(1, 2);
	log_init("ssi-run", LOG_INFO);
	run_report();
	json_object_set_new(json_object_get(hello, "hello"), "cmd", json_array()); /* the user has it */
	jsonline_send(&to, hello, nullptr, 0);
	json_decref(hello);
	relay_stream_user(to.fd);
}

void remote_failed(int code)
{
	const char result[] = {REMOTE_FAILED, (char)code};

	if (run.report >= 0)
		send(run.report, result, sizeof(result), MSG_NOSIGNAL);
}

void remote_requeue(void)
{
	_close_ int stream = take_fd(run.report);

	send(stream, &(char){REMOTE_REQUEUE}, 1, MSG_NOSIGNAL);
	run_end(RUN_EXIT);
}
