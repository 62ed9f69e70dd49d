// SPDX-License-Identifier: GPL-2.0
/* netctl enter: run a command inside an application, on whichever node it is. See lib/proto/supervisor/enter.h. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <termios.h>

#include "userland/lib/proto/supervisor/enter.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/tools/netctl.h"

/* ssi-run uses this status too, so that it differs from the command's usual failures. */
static constexpr int EXIT_NO_SESSION = 125;
#define MESSAGE_PREFIX "ssi-run: "

/* ---- opening the stream ---- */

static int find_node(struct netctl *c, char *node, size_t size)
{
	json_t *apps = nullptr, *app;
	int r = netctl_request(c, "apps", nullptr, nullptr, &apps);
	size_t i;

	*node = '\0';
	json_array_foreach(apps, i, app)
	{
		if (field_equals(app, "app", c->arg[0]))
			snprintf(node, size, "%s", field_text(app, "node"));
	}
	json_decref(apps);
	if (r == EXIT_OK && !*node)
		return netctl_check(c, "app-absent", json_pack("{ss}", "app", c->arg[0]))
			       ?: print_error_of(KIND_NO_SUCH_APP, EXIT_FAILED,
						 "`netctl apps` lists the applications",
						 "%s: no such application", c->arg[0]);
	return r;
}

/* netd does the same on another node. */
static int start_local(void)
{
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
		return -1;
	if (fork() == 0) {
		dup2(pair[1], 0);
		execlp("ssi-run", "ssi-run", "--remote", nullptr);
		dprintf(0, "cannot run ssi-run: %m\n");
		_exit(1);
	}
	close(pair[1]);
	return pair[0];
}

static int open_stream(const char *node, int *stream)
{
	json_t *args = json_pack("{ss}", "node", node), *answer = nullptr;
	struct jsonline netd;
	int err = netdclient_open(&netd), r = EXIT_OK;

	if (err == 0) {
		err = netdclient_talk(&netd, "start-on", args, nullptr, nullptr, &answer);
		*stream = jsonline_take_fd(&netd);
		jsonline_close(&netd);
	}
	if (err < 0)
		r = netctl_no_answer(err);
	else if (json_object_get(answer, "error"))
		r = print_error_of(error_cause(answer), EXIT_FAILED, field_text(answer, "remedy"), "%s",
				   field_text(answer, "error"));
	else if (*stream < 0)
		*stream = start_local();
	json_decref(args);
	json_decref(answer);
	return r;
}

static json_t *build_request(struct netctl *c, bool terminal)
{
	json_t *request = json_pack("{ss s[]}", "enter", c->arg[0], "cmd");
	struct winsize size = {0};

	for (int i = 0; i < c->n_rest; i++)
		if (json_array_append_new(json_object_get(request, "cmd"), json_string(c->rest[i])) < 0) {
			json_decref(request);
			return nullptr;
		}
	if (terminal && ioctl(0, TIOCGWINSZ, &size) == 0)
		json_object_update_new(request, json_pack("{so si si}", "term",
							  jsonline_string(getenv("TERM") ?: "xterm", 64),
							  "rows", size.ws_row, "columns", size.ws_col));
	return request;
}

static int start_session(int stream, json_t *request)
{
	char text[1024] = "", byte;
	const char *message;
	size_t len = 0;

	jsonline_send(&(struct jsonline){.fd = stream}, request, nullptr, 0);
	while (len < sizeof(text) - 1 && read(stream, &byte, 1) == 1 && byte != '\n') {
		if (byte == ENTER_STARTED)
			return EXIT_OK;
		text[len++] = byte;
	}
	message = strstr(text, MESSAGE_PREFIX);
	return print_error(EXIT_NO_SESSION, message ? REMEDY_IN_TEXT : REMEDY_APP_STATE, "%s",
			   message ? message + strlen(MESSAGE_PREFIX)
			   : len   ? text
				   : "the connection to the application's node was lost");
}

/* ---- the session ---- */

/* Returns the command's exit status, or -1 if the stream has ended without one. */
static int relay(struct enter_pump *p)
{
	struct signalfd_siginfo si;
	struct winsize size;

	for (bool resized = false;;) {
		enum enter_event event = enter_pump(p);

		if (event == ENTER_CLOSED)
			return -1;
		if (event == ENTER_CONTROL && p->in.kind == ENTER_EXIT)
			return p->in.data[0];
		if (event == ENTER_WOKEN && read(p->wake, &si, sizeof(si)) > 0 && si.ssi_signo != SIGWINCH)
			return 128 + (int)si.ssi_signo;
		resized |= event == ENTER_WOKEN;
		if (resized && ioctl(0, TIOCGWINSZ, &size) == 0)
			resized = !enter_queue(p, ENTER_WINDOW, &size, sizeof(size));
	}
}

/* The signals are caught so that the terminal's settings are always restored. */
static int relay_terminal(struct enter_pump *p)
{
	static const int caught[] = {SIGWINCH, SIGTERM, SIGHUP, SIGINT};
	struct termios before, raw;
	sigset_t set;
	int status;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_SIZE(caught); i++)
		sigaddset(&set, caught[i]);
	sigprocmask(SIG_BLOCK, &set, nullptr);
	p->wake = signalfd(-1, &set, SFD_CLOEXEC);
	tcgetattr(0, &before);
	raw = before;
	cfmakeraw(&raw);
	tcsetattr(0, TCSADRAIN, &raw);
	status = relay(p);
	tcsetattr(0, TCSADRAIN, &before);
	return status;
}

static int run_enter(struct netctl *c)
{
	struct enter_pump p = {.stream = -1, .sources = {0, -1, -1}, .sinks = {-1, 1, 2}, .wake = -1};
	const bool terminal = isatty(0) && isatty(1);
	json_t *request = build_request(c, terminal);
	char node[64];
	int r = request ? EXIT_OK
			: print_error(EXIT_USAGE, "put the command into a script, and run the script",
				      "the command is not valid UTF-8");

	r = r ?: find_node(c, node, sizeof(node)) ?: open_stream(node, &p.stream) ?: start_session(p.stream, request);
	json_decref(request);
	if (r != EXIT_OK)
		return r;
	r = terminal ? relay_terminal(&p) : relay(&p);
	return r >= 0 ? r
		      : print_error(EXIT_NO_SESSION, "see `netctl apps`",
				    "the session has ended because %s exited or its node is unreachable",
				    c->arg[0]);
}

const struct netctl_command cmd_enter = {
	.name = "enter",
	.summary = "run a command or a shell inside an application",
	.args = {{.value = "APP", .kind = VALUE_APP},
		 {.value = "CMD", .kind = VALUE_TEXT, .optional = true, .many = true}},
	.run = run_enter,
	.options_end = 2,
};
