// SPDX-License-Identifier: GPL-2.0
/* The poll loop of the client; see session.h. */
#include "userland/tools/exec/session.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_limit.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/exec/agent.h"

static constexpr int SILENCE_S = 15; /* after this time without a frame, a node counts as cut off */

enum { POLL_NETD, POLL_STDIN, POLL_STDOUT, POLL_TARGETS };

static struct session *session;
static struct jsonline netd;
static bool hung_up;
static volatile sig_atomic_t last_signal, n_signals;

bool target_succeeded(const struct target *t)
{
	return t->state == TARGET_EXITED && !t->status;
}

__attribute__((format(printf, 3, 4))) static void conclude(struct target *t, enum target_state state,
							   const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(t->reason, sizeof(t->reason), fmt, ap);
	va_end(ap);
	t->state = state;
}

static void abandon(struct target *t, const char *why)
{
	if (t->state == TARGET_RUNNING)
		conclude(t, TARGET_UNKNOWN, "%s; the command may still be running", why);
	else if (t->state < TARGET_RUNNING)
		conclude(t, TARGET_NOT_STARTED, "%s", why);
}

/* ---- connecting ---- */

static void connect_target(struct target *t, int fd)
{
	int err = channel_open(&t->channel, fd);

	t->state = TARGET_CONNECTING;
	t->heard_ms = monotonic_ms();
	if (err < 0)
		conclude(t, TARGET_NOT_STARTED, "cannot take over the connection: %s", strerror(-err));
}

static void fork_agent(struct target *t)
{
	int pair[2] = {-1, -1};
	pid_t pid = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0 ? -1 : fork();

	if (pid == 0) {
		setsid(); /* signals from the terminal arrive through the channel */
		dup2(pair[1], STDIN_FILENO);
		close_range(3, ~0U, 0);
		_exit(agent_serve(STDIN_FILENO, nullptr));
	}
	if (pid < 0)
		conclude(t, TARGET_NOT_STARTED, "cannot create a process: %s", strerror(errno));
	else
		connect_target(t, take_fd(pair[0]));
	close_fd(&pair[0]);
	close_fd(&pair[1]);
}

static void close_netd(const char *error, const char *remedy)
{
	for (struct target *t = session->targets; t < session->targets + session->n; t++)
		if (t->state == TARGET_WAITING)
			conclude(t, TARGET_NOT_STARTED, "%s%s%s", error, *remedy ? "; " : "", remedy);
	if (netd.fd >= 0)
		jsonline_close(&netd);
	netd.fd = -1;
}

static void request_streams(void)
{
	const char *const *argv = session->targets->argv;
	json_t *nodes = json_array(), *request;
	char text[AGENT_TEXT_SIZE];
	int err = netdclient_open(&netd);

	for (size_t i = 0; i < session->n; i++)
		json_array_append_new(nodes, jsonline_string(session->targets[i].node, 256));
	request = json_pack("{ss s{so ss}}", "cmd", "exec", "args", "nodes", nodes, "command",
			    argv ? agent_describe(argv, text) : "(connection test)");
	if (err == -EACCES)
		close_netd("no access to netd", "run it as root");
	else if (err < 0)
		close_netd("netd is not running on this machine", "start it with `systemctl start netd`");
	else
		jsonline_send(&netd, request, nullptr, 0); /* a failure shows up in the reply */
	json_decref(request);
}

static void on_stream(json_t *event)
{
	const char *error = field_text(event, "error");
	_close_ int fd = *error ? -1 : jsonline_take_fd(&netd);

	for (struct target *t = session->targets; t < session->targets + session->n; t++) {
		if (t->state != TARGET_WAITING || strcmp(t->node, field_text(event, "node")))
			continue;
		if (*error)
			abandon(t, error);
		else
			connect_target(t, take_fd(fd));
		return;
	}
}

static void read_netd(void)
{
	ssize_t n = jsonline_fill(&netd);
	json_t *line;

	while (netd.fd >= 0 && jsonline_next(&netd, &line) > 0) {
		if (json_object_get(line, "event"))
			on_stream(json_object_get(line, "event"));
		else
			close_netd(field_text(line, "error"), field_text(line, "remedy"));
		json_decref(line);
	}
	if (n <= 0 && n != -EAGAIN)
		close_netd("netd closed the connection", "see `journalctl -u netd`");
}

/* ---- frames ---- */

static void send_command(struct target *t)
{
	t->state = t->argv ? TARGET_RUNNING : TARGET_EXITED;
	if (!t->argv)
		return;
	for (const char *const *word = t->argv; *word; word++)
		channel_send(&t->channel, FRAME_ARGUMENT, *word, strlen(*word));
	channel_send_number(&t->channel, FRAME_TIMEOUT, session->timeout_s);
	channel_send_number(&t->channel, FRAME_START, session->flags);
	if (!session->input)
		channel_send(&t->channel, FRAME_STDIN, nullptr, 0);
	if (hung_up)
		channel_send(&t->channel, FRAME_HANG_UP, nullptr, 0);
}

static void on_command_end(struct target *t, bool timed_out, int status)
{
	t->state = TARGET_EXITED;
	t->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	if (timed_out)
		conclude(t, TARGET_TIMED_OUT, "timed out after %u s", session->timeout_s);
	else if (!WIFEXITED(status))
		conclude(t, TARGET_EXITED, "killed by signal %d (%s)", WTERMSIG(status),
			 strsignal(WTERMSIG(status)));
	else if (t->status)
		conclude(t, TARGET_EXITED, "exit status %d", t->status);
}

static void on_frame(void *arg, const struct frame *f)
{
	struct target *t = arg;

	t->heard_ms = monotonic_ms();
	if (f->type == FRAME_READY && t->state == TARGET_CONNECTING) {
		send_command(t);
	} else if (t->state != TARGET_RUNNING) {
		return;
	} else if (f->type == FRAME_STDOUT && session->mode == OUTPUT_RAW) {
		buffer_add(&t->output[0], f->data, f->len); /* for write_raw() */
	} else if (f->type == FRAME_STDOUT || f->type == FRAME_STDERR) {
		output_take(t, session->mode, f->type == FRAME_STDERR, f->data, f->len);
		channel_send_number(&t->channel, FRAME_ACK, (uint32_t)f->len);
	} else if (f->type == FRAME_NOT_STARTED) {
		conclude(t, TARGET_NOT_STARTED, "%.*s", (int)f->len, f->data);
	} else if (f->type == FRAME_EXITED || f->type == FRAME_TIMED_OUT) {
		on_command_end(t, f->type == FRAME_TIMED_OUT, (int)f->number);
	}
}

static void serve_target(struct target *t, bool ready)
{
	bool overdue = monotonic_ms() - t->heard_ms > SILENCE_S * 1000;

	/* If this process was blocked or suspended, the missing frames are waiting in the socket. */
	if ((ready || overdue) && t->state <= TARGET_RUNNING && channel_pump(&t->channel, on_frame, t) < 0)
		abandon(t, t->state == TARGET_RUNNING
				   ? "the connection to the node broke"
				   : "the node closed the connection; see netd's log there");
	if (overdue && monotonic_ms() - t->heard_ms > SILENCE_S * 1000)
		abandon(t, "the node stopped responding");
	if (t->state <= TARGET_RUNNING)
		return;
	channel_close(&t->channel);
	for (int i = 0; i < 2; i++)
		output_take(t, session->mode, i, nullptr, 0);
}

/* ---- stdio and signals ---- */

static void broadcast(enum frame_type type, const void *data, size_t len)
{
	for (struct target *t = session->targets; t < session->targets + session->n; t++)
		if (t->state == TARGET_RUNNING)
			channel_send(&t->channel, type, data, len);
}

static void read_input(void)
{
	char chunk[CHANNEL_CHUNK];
	ssize_t n = read(STDIN_FILENO, chunk, sizeof(chunk));

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n < 0)
		print_error(0, "check its source, or redirect it from /dev/null",
			    "cannot read standard input: %s", strerror(errno));
	session->input = n > 0;
	broadcast(FRAME_STDIN, chunk, n > 0 ? (size_t)n : 0);
}

static bool stdout_is_pipe(void)
{
	struct stat st;

	return fstat(STDOUT_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode));
}

/* Like a local pipeline, the commands get SIGPIPE when they write again. */
static void hang_up(void)
{
	if (!hung_up)
		broadcast(FRAME_HANG_UP, nullptr, 0);
	hung_up = true;
}

/*
 * rsync stops reading until its own output has been accepted, so this write must not block. O_NONBLOCK would
 * also affect other processes that have the same pipe.
 */
static void write_raw(struct target *t)
{
	struct iovec all = {t->output[0].data, t->output[0].len};
	ssize_t n = pwritev2(STDOUT_FILENO, &all, 1, -1, stdout_is_pipe() ? RWF_NOWAIT : 0);

	if (n < 0 && errno == EOPNOTSUPP) /* a named pipe accepts this much after poll() */
		n = write(STDOUT_FILENO, all.iov_base, all.iov_len < PIPE_BUF ? all.iov_len : PIPE_BUF);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n < 0) {
		if (errno != EPIPE && !t->truncated)
			print_error(0, "the output is incomplete; check its destination",
				    "cannot write to standard output: %s", strerror(errno));
		t->truncated = true;
		hang_up();
		n = (ssize_t)all.iov_len;
	}
	buffer_drop(&t->output[0], (size_t)n);
	channel_send_number(&t->channel, FRAME_ACK, (uint32_t)n);
}

static void on_signal(int sig)
{
	last_signal = sig;
	n_signals++;
}

/* The first signal is forwarded. After the second, this process no longer waits for the commands. */
static void handle_signals(void)
{
	for (struct target *t = session->targets; t < session->targets + session->n; t++) {
		if (t->state < TARGET_RUNNING || (n_signals > 1 && session->signal))
			abandon(t, "interrupted");
		else if (t->state == TARGET_RUNNING && !session->signal)
			channel_send_number(&t->channel, FRAME_SIGNAL, (uint32_t)last_signal);
	}
	session->signal = last_signal;
}

/* ---- the loop ---- */

/* Returns false if nothing is left to wait for. */
static bool prepare_poll(struct pollfd *fds)
{
	bool output = session->mode == OUTPUT_RAW && session->targets->output[0].len && n_signals < 2;
	bool busy = false, room = true;

	for (size_t i = 0; i < session->n; i++) {
		const struct target *t = &session->targets[i];

		fds[POLL_TARGETS + i] = (struct pollfd){t->channel.fd, channel_events(&t->channel)};
		busy |= t->state <= TARGET_RUNNING;
		room &= t->state >= TARGET_RUNNING && channel_has_room(&t->channel);
	}
	fds[POLL_NETD] = (struct pollfd){netd.fd, POLLIN};
	fds[POLL_STDIN] = (struct pollfd){session->input && busy && room ? STDIN_FILENO : -1, POLLIN};
	fds[POLL_STDOUT] = (struct pollfd){output ? STDOUT_FILENO : -1, POLLOUT};
	return busy || output;
}

static void run_loop(struct pollfd *fds)
{
	while (prepare_poll(fds)) {
		poll(fds, POLL_TARGETS + session->n, CHANNEL_ALIVE_MS);
		if (n_signals)
			handle_signals();
		if (fds[POLL_NETD].revents)
			read_netd();
		if (fds[POLL_STDIN].revents)
			read_input();
		if (fds[POLL_STDOUT].revents)
			write_raw(session->targets);
		for (size_t i = 0; i < session->n; i++)
			if (session->targets[i].channel.fd >= 0)
				serve_target(&session->targets[i], fds[POLL_TARGETS + i].revents);
		fflush(stdout);
		/* Maintenance matters more than its output, so it is never cut short. */
		if (ferror(stdout) && stdout_is_pipe() && !(session->flags & START_ROLLING))
			hang_up();
	}
}

void session_run(struct session *s)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGPIPE};
	_free_ struct pollfd *fds = must(calloc(POLL_TARGETS + s->n, sizeof(*fds)));
	struct sigaction before[3];

	session = s;
	netd.fd = -1;
	n_signals = 0;
	raise_fd_limit(); /* a cluster can have more nodes than the soft limit */
	for (struct target *t = s->targets; t < s->targets + s->n; t++) {
		t->channel.fd = -1;
		if (s->signal)
			abandon(t, "interrupted");
		else if (s->local && t->state == TARGET_WAITING)
			fork_agent(t);
	}
	for (int i = 0; i < 3; i++) {
		sigaction(signals[i], nullptr, &before[i]);
		if (before[i].sa_handler != SIG_IGN)
			signal(signals[i], signals[i] == SIGPIPE ? SIG_IGN : on_signal);
	}
	if (!s->local)
		request_streams();
	run_loop(fds);
	close_netd("", "");
	for (int i = 0; i < 3; i++)
		sigaction(signals[i], &before[i], nullptr);
	if (hung_up && s->mode == OUTPUT_LABELLED)
		raise(SIGPIPE);
}
