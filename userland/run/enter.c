// SPDX-License-Identifier: GPL-2.0
#include "userland/run/enter.h"

#include <errno.h>
#include <fcntl.h>
#include <pty.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/supervisor/enter.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/setup/app_image.h"
#include "userland/run/app/lifecycle/command.h"
#include "userland/run/app/ops.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/request_rules.h"

#define SESSIONS   4	/* APP_NS_WORKERS leaves room for these */
#define GONE_TRIES 1000 /* of 1 ms each */
#define ENDED	   "\r\nnetctl: the session was ended for a migration or checkpoint of the application\r\n"

/* ---- The session, in the application's namespaces ---- */

struct session {
	struct enter_pump pump;
	int stdio[3]; /* the command's ends */
	bool terminal;
	pid_t command; /* 0 once it has exited */
	uint8_t status;
	const char *notice; /* still to be sent */
};

/* The worker stays the session leader, because the supervisor recognises workers by their session. */
static int open_terminal(struct session *s, json_t *request)
{
	struct winsize size = {(unsigned short)field_int(request, "rows"),
			       (unsigned short)field_int(request, "columns")};
	int master, slave;

	if (openpty(&master, &slave, nullptr, nullptr, &size) < 0 || ioctl(slave, TIOCSCTTY, 0) < 0)
		return -1;
	fchown(slave, run.opts.uid, (gid_t)-1);
	s->pump.sinks[ENTER_STDIN] = s->pump.sources[ENTER_STDOUT] = master;
	for (int i = 0; i < 3; i++)
		s->stdio[i] = i ? dup(slave) : slave;
	return fcntl(master, F_SETFL, O_NONBLOCK);
}

static int open_pipes(struct session *s)
{
	for (int i = 0, p[2]; i < 3; i++) {
		if (pipe(p) < 0)
			return -1;
		fchown(p[0], run.opts.uid, run.opts.gid); /* for /dev/stdout */
		app_image_open_pipe(p[0]);
		s->stdio[i] = p[i > 0];
		(i ? s->pump.sources : s->pump.sinks)[i] = p[i == 0];
	}
	return 0;
}

static int exec_command(const struct session *s, json_t *request)
{
	json_t *cmd = json_object_get(request, "cmd");
	const char **argv = must(calloc(json_array_size(cmd) + 2, sizeof(*argv)));

	for (int i = 0; i < 3; i++)
		dup2(s->stdio[i], i);
	close_range(3, ~0U, 0);
	setpgid(0, 0);
	if (s->terminal)
		tcsetpgrp(0, getpid());
	argv[0] = "/bin/sh";
	for (size_t i = 0; i < json_array_size(cmd); i++)
		argv[i] = json_string_value(json_array_get(cmd, i)) ?: "";
	return command_exec(&run.opts, (char *const *)argv, field_string(request, "term"));
}

/* A process that was left behind would become part of the application. */
static void on_signal(struct session *s)
{
	struct signalfd_siginfo si;
	int status = SIGKILL;

	if (read(s->pump.wake, &si, sizeof(si)) < 0 || !s->command ||
	    (si.ssi_signo != SIGTERM && waitpid(s->command, &status, WNOHANG) != s->command))
		return;
	command_kill_all();
	s->command = 0;
	s->status = (uint8_t)(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
	s->notice = si.ssi_signo == SIGTERM ? ENDED : nullptr;
}

static void on_control(struct session *s)
{
	int *input = &s->pump.sinks[ENTER_STDIN];

	if (s->pump.in.kind == ENTER_WINDOW && s->terminal)
		ioctl(*input, TIOCSWINSZ, s->pump.in.data);
	else if (s->pump.in.kind == ENTER_STDIN && !s->terminal && *input >= 0)
		close(take_fd(*input));
}

static void relay(struct session *s)
{
	struct enter_pump *p = &s->pump;
	enum enter_event event = ENTER_PROGRESS;

	for (bool finished = false; event != ENTER_CLOSED && (!finished || p->to_send);) {
		event = enter_pump(p);
		if (event == ENTER_WOKEN)
			on_signal(s);
		else if (event == ENTER_CONTROL)
			on_control(s);
		if (finished || s->command || p->sources[ENTER_STDOUT] >= 0 || p->sources[ENTER_STDERR] >= 0)
			continue;
		if (s->notice && enter_queue(p, ENTER_STDERR, s->notice, strlen(s->notice)))
			s->notice = nullptr;
		finished = enter_queue(p, ENTER_EXIT, &s->status, 1);
	}
	command_kill_all();
}

/* A app_ns_fn. fds[0] is the stream, and fds[1] has the start record. */
static int session_main(const char *blob, const int *fds, int n)
{
	json_t *request = json_loads(blob, 0, nullptr);
	struct session s = {.pump = {.stream = fds[0], .sources = {-1, -1, -1}, .sinks = {-1, -1, -1}},
			    .terminal = field_string(request, "term")};
	sigset_t all;

	setsid();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, nullptr);
	s.pump.wake = signalfd(-1, &all, SFD_CLOEXEC);
	if (start_record_read(fds[1], &run.opts) < 0 ||
	    (s.terminal ? open_terminal(&s, request) : open_pipes(&s)) < 0 || (s.command = fork()) < 0) {
		dprintf(fds[0], "ssi-run: cannot start a session: %m\n");
		return 1;
	}
	if (s.command == 0)
		_exit(exec_command(&s, request));
	for (int i = 0; i < 3; i++)
		close(s.stdio[i]);
	write(fds[0], &(char){ENTER_STARTED}, 1);
	relay(&s);
	/* Closing the stream first could discard output that is still on its way. */
	while (read(fds[0], &s.pump.in, sizeof(s.pump.in)) > 0)
		;
	return 0;
}

/* ---- The supervisor ---- */

static int count_sessions(void)
{
	int n = 0;

	for (int i = 0; i < APP_NS_WORKERS; i++)
		n += run.ns.session[i];
	return n;
}

static void start_session(struct supervisor_request rq, json_t *args, int stream)
{
	_close_ int record = start_record_fd();
	_free_ char *blob = json_dumps(args, JSON_COMPACT);
	pid_t pid = app_ns_run_function(&run.ns, session_main, blob, (int[]){stream, record}, 2,
					APP_NS_APART | APP_NS_SESSION | APP_NS_BESIDE);

	if (pid < 0)
		supervisor_error(rq, nullptr, "cannot start a session: %s", strerror(-pid));
	else
		supervisor_ok(rq, nullptr);
}

/* Right after the start, a session's command could take the PID that the program must get. */
static bool program_exists(void)
{
	for (int i = 0; !run.main_pid && i < GONE_TRIES; i++) {
		usleep(1000);
		app_find_pids();
	}
	return run.main_pid;
}

void op_enter(struct supervisor_request rq, const struct session_request *args, int fd)
{
	_close_ int stream = fd;

	if (run.opts.data_node[0] || run.migration->is_busy() || stream < 0 || !program_exists())
		supervisor_refuse(rq, KIND_BUSY, "try again", REQUEST_NOT_ENTERABLE);
	else if (!start_record_exists())
		supervisor_error(rq, "restart it", "the application was restored without its start record");
	else if (count_sessions() >= SESSIONS)
		supervisor_error(rq, "end one of them", "the application has %d sessions already", SESSIONS);
	else
		start_session(rq, args->json, stream);
}

/* A session whose user does not read its last output is killed. */
static void end_session(pid_t pid)
{
	for (int i = 0;
	     i < 2 * GONE_TRIES && app_ns_kill_process(&run.ns, pid, i < GONE_TRIES ? SIGTERM : SIGKILL) == 0;
	     i++)
		usleep(1000);
}

void enter_end_sessions(void)
{
	for (int i = 0; i < APP_NS_WORKERS; i++)
		if (run.ns.session[i])
			end_session(run.ns.workers[i]);
}

/* ---- ssi-run --remote ---- */

void enter_forward(json_t *request, int stream)
{
	const char *app = field_string(request, "enter") ?: "", *remedy;
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	json_t *reply = nullptr;
	struct jsonline to;

	snprintf(sa.sun_path, sizeof(sa.sun_path), SUPERVISOR_DIR "/%.*s", OPTS_NAME_MAX, app);
	jsonline_init(&to, socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
	json_object_update_new(request, json_pack("{ss sb}", "op", enter_call.name, "fd", true));
	if (!strchr(app, '/') && connect(to.fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 &&
	    jsonline_send(&to, request, &stream, 1) == 0)
		while (!json_object_get(reply, "id")) {
			json_decref(take_ptr(reply));
			if (jsonline_recv(&to, &reply) <= 0)
				break;
		}
	remedy = field_string(reply, "remedy") ?: "try again";
	if (!json_object_get(reply, "ok"))
		log_err("cannot enter %s: %s%s%s", app,
			field_string(reply, "error") ?: "it has left its node", *remedy ? "; " : "", remedy);
	json_decref(reply);
	jsonline_close(&to);
}
