// SPDX-License-Identifier: GPL-2.0
/* Runs one command for a client; see agent.h. */
#include "userland/tools/exec/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/tools/exec/channel.h"
#include "userland/lib/proto/rolling.h"
#include "userland/lib/util/text/format.h"

#define COMMAND_LOCK "/run/netssi/rolling-command.lock"
static constexpr int KILL_MS = 5000; /* from SIGTERM to SIGKILL after a timeout */
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_"

enum stage { RECEIVING, RUNNING, TERMINATED, KILLED, FINISHED };

static struct {
	struct channel channel;
	const char *origin;
	enum stage stage;
	struct buffer argv; /* of pointers */
	uint32_t flags, timeout_s;
	int64_t deadline_ms; /* of the stage, or 0 */
	pid_t pid;	     /* reaped only at the end, so that its process group ID stays reserved */
	int pidfd;	     /* -1 once the command has exited */
	int lock;
	int pipes[3];
	struct buffer input;
	bool input_ended;
	int origin_file;
} agent = {.origin_file = -1, .pidfd = -1, .lock = -1, .pipes = {-1, -1, -1}};

const char *agent_describe(const char *const *argv, char text[AGENT_TEXT_SIZE])
{
	const char *limit = text + AGENT_TEXT_SIZE - 16;
	char *at = text;

	for (; *argv && at < limit; argv++) {
		const char *quote = **argv && !(*argv)[strspn(*argv, PLAIN)] ? "" : "\"";

		at += sprintf(at, "%s%s", at == text ? "" : " ", quote);
		for (const unsigned char *c = (const unsigned char *)*argv; *c && at < limit; c++)
			at += sprintf(at,
				      *c < ' ' || *c > '~' ? "\\x%02x"
				      : strchr("\"\\", *c) ? "\\%c"
							   : "%c",
				      *c);
		at = stpcpy(at, quote);
	}
	strcpy(at, at < limit ? "" : " ...");
	return text;
}

static void release(int *fd)
{
	close_fd(fd);
	*fd = -1;
}

static void close_output(void)
{
	release(&agent.pipes[1]);
	release(&agent.pipes[2]);
}

/* ---- start and end ---- */

/* Returns 0 or a positive errno. */
static int spawn(char *const *argv)
{
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attr;
	int theirs[3] = {-1, -1, -1}, ends[2], err = 0;
	sigset_t all;

	posix_spawn_file_actions_init(&actions);
	for (int i = 0; i < 3 && !(err = pipe2(ends, O_CLOEXEC) ? errno : 0); i++) {
		theirs[i] = ends[i != 0];
		agent.pipes[i] = ends[i == 0];
		fcntl(agent.pipes[i], F_SETFL, O_NONBLOCK);
		posix_spawn_file_actions_adddup2(&actions, theirs[i], i);
	}
	sigfillset(&all);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF);
	err = err ?: pidfd_spawnp(&agent.pidfd, argv[0], &actions, &attr, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	for (int i = 0; i < 3; i++)
		close_fd(&theirs[i]);
	if (!err)
		agent.pid = pidfd_getpid(agent.pidfd);
	return err;
}

static void refuse(const char *reason)
{
	if (agent.origin)
		log_notice("not started: %s", reason);
	channel_send(&agent.channel, FRAME_NOT_STARTED, reason, strlen(reason));
	agent.stage = FINISHED;
}

static void start(void)
{
	char text[AGENT_TEXT_SIZE], reason[AGENT_TEXT_SIZE + 128], **argv;
	char *shell[] = {getenv("SHELL") ?: "/bin/sh", "-c", nullptr, nullptr};
	int err;

	buffer_add(&agent.argv, &(char *){nullptr}, sizeof(char *));
	argv = (char **)agent.argv.data;
	if (agent.flags & START_SHELL) {
		shell[2] = argv[0];
		argv = shell;
	}
	if (agent.origin)
		log_notice("command from %s: %s", agent.origin, agent_describe((const char **)argv, text));
	if (agent.flags & START_ROLLING) {
		agent.lock = open(COMMAND_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
		if (flock(agent.lock, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) {
			refuse("the command of an interrupted rolling operation still runs; wait until it "
			       "exits");
			return;
		}
	}
	err = spawn(argv);
	if (err) {
		snprintf(reason, sizeof(reason), "cannot run %s: %s",
			 agent_describe((const char *[]){argv[0], nullptr}, text), strerror(err));
		release(&agent.lock);
		refuse(reason);
		return;
	}
	agent.stage = RUNNING;
	agent.deadline_ms = agent.timeout_s ? monotonic_ms() + agent.timeout_s * 1000LL : 0;
}

static void signal_command(int sig)
{
	if (agent.pid <= 0 || agent.stage == FINISHED)
		return;
	kill(-agent.pid, sig);
	kill(-agent.pid, SIGCONT);
}

static void expire(void)
{
	agent.stage = agent.stage == RUNNING ? TERMINATED : KILLED;
	agent.deadline_ms = agent.stage == TERMINATED ? monotonic_ms() + KILL_MS : 0;
	signal_command(agent.stage == TERMINATED ? SIGTERM : SIGKILL);
	if (agent.stage == KILLED) /* a process outside the group may hold the pipes */
		close_output();
}

static void finish(void)
{
	int status = 0;

	waitpid(agent.pid, &status, 0);
	if (agent.origin)
		log_notice("the command from %s ended with %s %d", agent.origin,
			   WIFEXITED(status) ? "exit status" : "signal",
			   WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
	channel_send_number(&agent.channel, agent.stage == RUNNING ? FRAME_EXITED : FRAME_TIMED_OUT,
			    (uint32_t)status);
	release(&agent.lock);
	agent.stage = FINISHED;
	agent.deadline_ms = 0;
}

/* ---- relay ---- */

static void on_frame(void *arg, const struct frame *f)
{
	if (f->type == FRAME_STDIN) {
		buffer_add(&agent.input, f->data, f->len);
		agent.input_ended |= !f->len;
	} else if (f->type == FRAME_SIGNAL) {
		signal_command((int)f->number);
	} else if (f->type == FRAME_HANG_UP) {
		close_output();
	} else if (agent.stage != RECEIVING) {
		return;
	} else if (f->type == FRAME_ARGUMENT) {
		buffer_add(&agent.argv, &(char *){must(strndup(f->data, f->len))}, sizeof(char *));
	} else if (f->type == FRAME_TIMEOUT) {
		agent.timeout_s = f->number;
	} else if (f->type == FRAME_START && agent.argv.len) {
		agent.flags = f->number;
		start();
	}
}

static void pass_input(void)
{
	ssize_t n = agent.input.len ? write(agent.pipes[0], agent.input.data, agent.input.len) : 0;

	if (n < 0 && errno != EAGAIN) /* the command has closed its input */
		n = (ssize_t)agent.input.len;
	if (n > 0) {
		buffer_drop(&agent.input, (size_t)n);
		channel_send_number(&agent.channel, FRAME_ACK, (uint32_t)n);
	}
	if (agent.input_ended && !agent.input.len)
		release(&agent.pipes[0]);
}

static void pass_output(int stream)
{
	char chunk[CHANNEL_CHUNK];
	ssize_t n = read(agent.pipes[stream], chunk, sizeof(chunk));

	if (n > 0)
		channel_send(&agent.channel, (enum frame_type)stream, chunk, (size_t)n);
	else if (n == 0 || errno != EAGAIN)
		release(&agent.pipes[stream]);
}

static void disconnect(void)
{
	channel_close(&agent.channel);
	agent.input_ended = true;
	if (!(agent.flags & START_PERSIST))
		close_output();
}

static bool has_command(void)
{
	return agent.stage != RECEIVING && agent.stage != FINISHED;
}

static void end_if_origin_is_removed(void)
{
	struct stat st;

	if (agent.origin_file < 0 || fstat(agent.origin_file, &st) < 0 || st.st_nlink)
		return;
	log_notice("%s was removed from the cluster, so its command ends", agent.origin);
	release(&agent.origin_file);
	disconnect();
	if (agent.stage == RUNNING)
		expire();
}

static void step(void)
{
	bool room = channel_has_room(&agent.channel);
	struct pollfd fds[] = {
		{agent.input.len ? agent.pipes[0] : -1, POLLOUT},
		{room ? agent.pipes[1] : -1, POLLIN},
		{room ? agent.pipes[2] : -1, POLLIN},
		{agent.pidfd, POLLIN},
		{agent.channel.fd, channel_events(&agent.channel)},
	};

	poll(fds, ARRAY_SIZE(fds), CHANNEL_ALIVE_MS);
	for (int i = 1; i <= 2; i++)
		if (fds[i].revents)
			pass_output(i);
	if (fds[3].revents)
		release(&agent.pidfd);
	end_if_origin_is_removed();
	if (agent.channel.fd >= 0 && channel_pump(&agent.channel, on_frame, nullptr) < 0)
		disconnect();
	pass_input();
	if (has_command() && agent.deadline_ms && monotonic_ms() >= agent.deadline_ms)
		expire();
	if (has_command() && agent.pidfd < 0 && agent.pipes[1] < 0 && agent.pipes[2] < 0)
		finish();
}

int agent_serve(int fd, const char *origin)
{
	int64_t alive_ms = monotonic_ms();
	int err = channel_open(&agent.channel, fd);

	if (err < 0) {
		log_err("cannot take over the connection: %s; --serve is for use by netd only",
			strerror(-err));
		return 1;
	}
	signal(SIGPIPE, SIG_IGN);
	signal(SIGCHLD, SIG_DFL);
	agent.origin = origin;
	if (origin) {
		_free_ char *path = must_format(EXEC_ORIGIN_FILE "%s", origin);

		agent.origin_file = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	}
	channel_send(&agent.channel, FRAME_READY, nullptr, 0);
	/* The client closes first, because closing with unread frames would reset the connection. */
	while (agent.channel.fd >= 0 || has_command()) {
		step();
		if (monotonic_ms() - alive_ms >= CHANNEL_ALIVE_MS && !agent.channel.out.len) {
			channel_send(&agent.channel, FRAME_ALIVE, nullptr, 0);
			alive_ms = monotonic_ms();
		}
	}
	return 0;
}
