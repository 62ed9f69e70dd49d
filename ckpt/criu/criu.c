// SPDX-License-Identifier: GPL-2.0
/*
 * Runs one request against `criu swrk`, CRIU's RPC service on a socket. The few protobuf fields needed are
 * encoded and decoded by hand, with field numbers from CRIU's rpc.proto. CRIU sends a notification at each
 * point, and our reply tells it to continue or abort.
 */
#include "ckpt/criu/criu.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sched.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/criu/adopt.h"
#include "ckpt/criu/hooks.h"
#include "ckpt/images/images.h"
#include "ckpt/job.h"
#include "ckpt/processes.h"
#include "ckpt/criu/oom_score.h"
#include "ckpt/criu/terminals.h"
#include "ckpt/criu/worker_fds.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/proto/tested_criu.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/relay/streams.h"

#define FORK_TRIES	 200
#define LOG_LEVEL	 2 /* errors and warnings */
#define CRIU_FD		 3 /* the RPC socket's fd in CRIU */
#define PIPE_FD		 4 /* first of the three stdio pipes */
#define WORKER_FD	 7 /* see WORKER_FDS_KEY */
#define FIRST_STEP_MS	 1
#define REQUEST_OVERHEAD 64 /* bytes reserved for the enclosing request */

/* ---- error messages from CRIU's log ---- */

/* Returns the text of a log line such as "(00.012345) Error (file.c:123): text", or NULL. */
static const char *error_text(const char *line)
{
	const char *at = strstr(line, "Error (");

	if (!at)
		return nullptr;
	at = strstr(at, "): ");
	return at ? at + 3 : nullptr;
}

/* CRIU names the cause of a failure only in its log. */
static enum error_kind kind_in_log(const char *text)
{
	if (strstr(text, "has bad size") || strstr(text, "has bad build-ID"))
		return KIND_FILE_CHANGED;
	if (strstr(text, strerrordesc_np(EADDRINUSE)))
		return KIND_PORT_TAKEN;
	return strstr(text, strerrordesc_np(ENOSPC)) ? KIND_NO_SPACE : KIND_NONE;
}

static void error_from_log(struct ckpt_job *j, const char *log, const char *what)
{
	char path[4096], line[1024], last[2][384] = {"", ""};
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", j->dir, log);
	f = fopen(path, "re");
	while (f && fgets(line, sizeof(line), f)) {
		const char *text = error_text(line);

		/*
		 * Keep the first two errors, because later ones are consequences. rlimit errors are
		 * harmless.
		 */
		if (!text || last[1][0] || strncmp(text, "rlimit", 6) == 0)
			continue;
		line[strcspn(line, "\n")] = '\0';
		snprintf(last[last[0][0] ? 1 : 0], sizeof(last[0]), "%s", text);
	}
	if (f)
		fclose(f);
	snprintf(j->error, sizeof(j->error), "%s%s%s%s%s", what, last[0][0] ? ": " : "", last[0],
		 last[1][0] ? "; " : "", last[1]);
	j->kind = kind_in_log(j->error);
}

/* ---- request ---------------------------------------------------------------------------- */

/*
 * Keys that do not fit in the message are dropped. CRIU then saves those files in the images, as it does
 * for all unlinked files.
 */
static void put_external(struct protobuf_writer *m, json_t *keys)
{
	json_t *key;
	size_t i;

	json_array_foreach(keys, i, key)
	{
		const char *text = json_string_value(key) ?: "";

		if (*text && m->len + strlen(text) + REQUEST_OVERHEAD < sizeof(m->data))
			protobuf_put_string_field(m, CRIU_OPTS_EXTERNAL, text);
	}
}

static void put_inherited(struct protobuf_writer *m, const char *key, int fd)
{
	struct protobuf_writer entry = {0};

	protobuf_put_string_field(&entry, CRIU_INHERIT_KEY, key);
	protobuf_put_varint_field(&entry, CRIU_INHERIT_FD, (uint64_t)fd);
	protobuf_put_nested_message(m, CRIU_OPTS_INHERIT_FD, &entry);
}

/* The image directory is passed as an fd number of this process, which CRIU opens through /proc. */
static void put_options(struct protobuf_writer *m, const struct criu_process *c)
{
	const struct ckpt_job *j = c->job;
	bool restore = c->type == CRIU_RESTORE;

	protobuf_put_varint_field(m, CRIU_OPTS_IMAGES_DIR_FD, (uint64_t)c->dir);
	if (!restore)
		protobuf_put_varint_field(m, CRIU_OPTS_PID, (uint64_t)j->root);
	if (!restore && j->parent)
		protobuf_put_string_field(m, CRIU_OPTS_PARENT_IMG, j->parent);
	if (c->type == CRIU_SINGLE_PRE_DUMP || (!restore && j->parent))
		protobuf_put_varint_field(m, CRIU_OPTS_TRACK_MEM, 1);
	protobuf_put_varint_field(
		m, j->tcp != CKPT_TCP_IMAGES ? CRIU_OPTS_TCP_CLOSE : CRIU_OPTS_TCP_ESTABLISHED, 1);
	protobuf_put_varint_field(m, CRIU_OPTS_TCP_SKIP_IN_FLIGHT,
				  1); /* see ckpt_save_datagrams_and_unaccepted_conns() */
	protobuf_put_varint_field(m, CRIU_OPTS_EXT_UNIX_SK, 1);
	protobuf_put_varint_field(m, CRIU_OPTS_FILE_LOCKS, 1);
	protobuf_put_varint_field(m, CRIU_OPTS_LINK_REMAP, 1);
	protobuf_put_varint_field(m, CRIU_OPTS_LOG_LEVEL, LOG_LEVEL);
	protobuf_put_string_field(m, CRIU_OPTS_LOG_FILE, restore ? CKPT_LOG_RESTORE : CKPT_LOG_DUMP);
	protobuf_put_varint_field(m, CRIU_OPTS_NOTIFY_SCRIPTS, 1);
	protobuf_put_varint_field(m, CRIU_OPTS_MANAGE_CGROUPS_MODE, CRIU_CG_IGNORE);
	protobuf_put_varint_field(m, CRIU_OPTS_GHOST_LIMIT, CRIU_GHOST_LIMIT);
	protobuf_put_varint_field(m, CRIU_OPTS_NETWORK_LOCK, CRIU_NETWORK_LOCK_SKIP);
	if (j->root != j->init)
		protobuf_put_varint_field(m, restore ? CRIU_OPTS_RST_SIBLING : CRIU_OPTS_SHELL_JOB, 1);
	for (int i = 0; restore && i < 3; i++) {
		char key[64];

		snprintf(key, sizeof(key), "pipe:[%llu]", (unsigned long long)j->pipes[i].inode);
		put_inherited(m, key, PIPE_FD + i);
	}
	if (restore && nested_pids())
		put_inherited(m, WORKER_FDS_KEY, WORKER_FD);
	for (size_t i = 0; i < json_array_size(j->watched); i++)
		protobuf_put_string_field(m, CRIU_OPTS_IRMAP_SCAN_PATHS,
					  json_string_value(json_array_get(j->watched, i)));
}

static int send_message(const struct criu_process *c, const struct protobuf_writer *m)
{
	if (m->failed)
		return -EMSGSIZE;
	return send(c->sock, m->data, m->len, MSG_NOSIGNAL) < 0 ? -errno : 0;
}

static int recv_response(const struct criu_process *c, struct criu_rpc_response *r)
{
	char buf[16384];
	ssize_t n;

	do
		n = recv(c->sock, buf, sizeof(buf), 0);
	while (n < 0 && errno == EINTR);
	if (n <= 0)
		return -ECONNRESET;
	return criu_rpc_parse_response(buf, (size_t)n, r) < 0 ? -EPROTO : 0;
}

static int send_request(const struct criu_process *c)
{
	struct protobuf_writer req = {0}, opts = {0};

	put_options(&opts, c);
	protobuf_put_varint_field(&req, CRIU_REQ_TYPE, (uint64_t)c->type);
	protobuf_put_nested_message(&req, CRIU_REQ_OPTS, &opts);
	return send_message(c, &req);
}

/*
 * Replies to a notification, telling CRIU to continue or to roll back. A dump takes its external files from the
 * reply at CRIU_ALL_STOPPED, when the processes can open no more.
 */
static int reply_to_notify(struct criu_process *c, bool go_on)
{
	struct protobuf_writer req = {0}, opts = {0};

	c->waits = false;
	if (c->type == CRIU_DUMP) {
		protobuf_put_varint_field(&opts, CRIU_OPTS_IMAGES_DIR_FD,
					  (uint64_t)c->dir); /* a required field */
		put_external(&opts, c->job->external);
		protobuf_put_nested_message(&req, CRIU_REQ_OPTS, &opts);
	}
	protobuf_put_varint_field(&req, CRIU_REQ_TYPE, CRIU_NOTIFY);
	protobuf_put_varint_field(&req, CRIU_REQ_NOTIFY_SUCCESS, go_on);
	return send_message(c, &req);
}

/* ---- starting CRIU ---- */

#define CRIU_NO_BREAKPOINTS "130" /* FI_NO_BREAKPOINTS; CRIU has no option for this */

/* Shared flag that is set if exec fails. CRIU may not be our child, so its exit status cannot report that. */
static int *exec_failed;

/*
 * Ignores the administrator's CRIU configuration, which is meant for other uses and could redirect the
 * images.
 */
static void set_environment(const struct ckpt_job *j, bool restore)
{
	char path[PATH_MAX];

	unsetenv("CRIU_CONFIG_FILE"); /* the self-test has the environment of its caller */
	/*
	 * Make CRIU before 4.3 stop its injected code by tracing system calls. A hardware breakpoint needs a free debug register,
	 * and a thread that misses one runs the application's code while CRIU waits forever.
	 */
	setenv("CRIU_FAULT", CRIU_NO_BREAKPOINTS, 1);
	setenv(HOOKS_ENV, "1", 1);
	setenv("SSI_CONNECT_WAITING", "1",
	       1); /* COMPAT(0.6): its library otherwise leaves UNIX clients unconnected. */
	setenv("LD_PRELOAD", j->preload, 1);
	snprintf(path, sizeof(path), "%.*s", (int)(strrchr(j->preload, '/') - j->preload), j->preload);
	if (j->streams || restore)
		setenv("CRIU_LIBS_DIR", path, 1); /* the library is also a CRIU plugin */
	if (j->streams)
		setenv(STREAMS_ENV, j->streams, 1);
	if (!restore)
		return;
	snprintf(path, sizeof(path), "%s/" ADOPT_LINK, j->dir);
	setenv(ADOPT_ENV, path, 1);
	snprintf(path, sizeof(path), "%s/" TERMINALS_FILE, j->dir);
	setenv(TERMINALS_ENV, path, 1);
	if (j->memory >= 0)
		setenv(MEMORY_STREAM_ENV, "1", 1);
	if (j->repeats)
		setenv(CRIU_REPEATS_ENV, "1", 1);
}

/* The sandbox may forbid CRIU, its libraries or its start script. CRIU returns once it is loaded; see preload/files/sandbox.c. */
static void leave_sandbox(const struct ckpt_job *j)
{
	if (sandbox_has_attribute(MOUNT_ATTR_NOEXEC) && sandbox_lift(app_sandbox.text) == 0)
		setenv(CRIU_RETURNS_ENV, "1", 1);
}

[[noreturn]] static void run_criu(const struct ckpt_job *j, int sock, int worker, int hooks, bool restore)
{
	constexpr int n = HOOKS_FD + 1 - CRIU_FD;
	int fds[n] = {sock};

	for (int i = 0; i < 3; i++)
		fds[PIPE_FD - CRIU_FD + i] = restore ? j->pipes[i].fd : -1;
	fds[WORKER_FD - CRIU_FD] = worker;
	fds[MEMORY_STREAM_FD - CRIU_FD] = restore || j->workers ? j->memory : -1;
	fds[HOOKS_FD - CRIU_FD] = hooks;
	for (int i = 0; i < n; i++)
		fds[i] = fcntl(fds[i], F_DUPFD, 20);
	for (int i = 0; i < n; i++)
		if (dup2(fds[i], CRIU_FD + i) < 0)
			close(CRIU_FD + i);
	close_range((unsigned int)(CRIU_FD + n), ~0U, 0);
	signal(SIGPIPE, SIG_DFL);
	if (restore)
		oom_score_volunteer();
	else
		leave_sandbox(j);
	set_environment(j, restore);
	execlp(j->criu, j->criu, "--no-default-config", "swrk", "3", nullptr);
	*exec_failed = 1;
	_exit(1);
}

static pid_t fork_at(pid_t pid, uint64_t flags)
{
	struct clone_args args = {.flags = flags,
				  .exit_signal = flags & CLONE_PARENT ? 0 : SIGCHLD,
				  .set_tid = (uint64_t)(uintptr_t)&pid,
				  .set_tid_size = 1};
	pid_t end = pid + FORK_TRIES;
	long r;

	do
		r = syscall(SYS_clone3, &args, sizeof(args));
	while (r < 0 && errno == EEXIST && ++pid < end);
	if (r < 0 && (errno == EEXIST ||
		      errno == EINVAL)) { /* the application has these PIDs, or pid_max is reached */
		args.set_tid = args.set_tid_size = 0;
		r = syscall(SYS_clone3, &args, sizeof(args));
	}
	return r < 0 ? -errno : (pid_t)r;
}

pid_t ckpt_fork_with_pid_or_next_free(pid_t pid)
{
	return fork_at(pid, 0);
}

static int start_program(struct criu_process *c)
{
	bool restore = c->type == CRIU_RESTORE;
	_close_ int worker = -1, hooks = criu_hooks_begin();
	int p[2];

	if (hooks < 0)
		return take_fd(hooks);
	if (restore && nested_pids()) {
		worker = worker_fds_serve();
		if (worker < 0)
			return take_fd(worker);
	}
	if (!exec_failed)
		exec_failed = mmap(nullptr, sizeof(*exec_failed), PROT_READ | PROT_WRITE,
				   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (exec_failed == MAP_FAILED || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, p) < 0)
		return -errno;
	*exec_failed = 0;
	c->pid = fork_at(getpid() + 1, restore && c->job->root != c->job->init ? CLONE_PARENT : 0);
	if (c->pid == 0)
		run_criu(c->job, p[1], worker, hooks, restore);
	close(p[1]);
	c->sock = p[0];
	return c->pid < 0 ? c->pid : 0;
}

/*
 * Gives this process real-time priority so that it answers CRIU promptly. It mostly sleeps, and its
 * children do not inherit the priority.
 */
static void boost_self(void)
{
	const struct sched_param param = {.sched_priority = CKPT_RT_PRIORITY};

	sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &param);
}

void criu_set_realtime_priority(const struct criu_process *c)
{
	const struct sched_param param = {.sched_priority = CKPT_RT_PRIORITY};

	sched_setscheduler(c->pid, SCHED_RR, &param);
}

/* ---- the first image --------------------------------------------------------------------------- */

/*
 * The first image that a restore opens is initially a FIFO, so CRIU can finish its start-up long before the
 * images arrive. Returns the write end, or -errno if CRIU has exited.
 */
static int wait_at_first_image(const struct criu_process *c)
{
	struct pollfd p = {.fd = c->sock, .events = POLLIN};
	int fd = -1;

	while (fd < 0 && poll(&p, 1, FIRST_STEP_MS) == 0) {
		fd = openat(c->dir, CKPT_FIRST, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
		if (fd < 0 && errno != ENXIO)
			return -errno;
	}
	return fd < 0 ? -ECONNRESET : fd;
}

/*
 * Creates the FIFO. The real image is already present in a checkpoint, and in a migration it can arrive at
 * any moment if this node is slow. It arrives only once, so the second attempt cannot collide with it.
 */
static int make_first_fifo(int dir)
{
	if (mkfifoat(dir, CKPT_FIRST, 0600) == 0)
		return 0;
	if (errno != EEXIST || renameat(dir, CKPT_FIRST, dir, CKPT_FIRST_PENDING) < 0)
		return -1;
	return mkfifoat(dir, CKPT_FIRST, 0600);
}

static int give_first_image(struct criu_process *c)
{
	_close_ int pipe = c->first_image;
	_close_ int fd = -1;
	char buf[4096];
	ssize_t n;

	c->first_image = -1;
	renameat(c->dir, CKPT_FIRST_PENDING, c->dir, CKPT_FIRST);
	fd = openat(c->dir, CKPT_FIRST, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	fcntl(pipe, F_SETFL, O_WRONLY);
	while ((n = fd < 0 ? -1 : read(fd, buf, sizeof(buf))) > 0)
		if (write(pipe, buf, (size_t)n) != n)
			return -EPIPE;
	return n < 0 ? -errno : 0;
}

/*
 * For a restore, clones the mount of the image directory so that CRIU can follow symlinks there despite
 * ckpt_set_mounts_nosymfollow().
 */
static int open_images(const char *dir, bool restore)
{
	int fd = restore ? open_tree(AT_FDCWD, dir, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)
			 : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 || !restore)
		return fd;
	unlinkat(fd, CRIU_FAILURE_LINK, 0);
	return fd;
}

/* ---- the version ---- */

/* The application's sandbox may hide netd.conf, so a child reads it outside. */
static bool is_permitted(const char *version)
{
	int status = -1;
	pid_t child;

	if (criu_version_is_permitted(version))
		return true;
	child = app_sandbox.n ? fork() : -1;
	if (child == 0)
		_exit(sandbox_lift(app_sandbox.text) < 0 || !criu_version_is_permitted(version));
	return child > 0 && TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) == child && status == 0;
}

/* Asks the process that will do the work, because the executable may be replaced at any time. */
static int check_version(struct criu_process *c)
{
	struct protobuf_writer req = {0};
	char version[CRIU_VERSION_SIZE];
	struct criu_rpc_response r;
	int err;

	protobuf_put_varint_field(&req, CRIU_REQ_TYPE, CRIU_VERSION);
	protobuf_put_varint_field(&req, CRIU_REQ_KEEP_OPEN, 1);
	err = send_message(c, &req) ?: recv_response(c, &r);
	if (err || !r.major)
		return err ?: -EPROTO;
	snprintf(version, sizeof(version), r.sublevel ? "%hu.%hu.%hu" : "%hu.%hu", r.major, r.minor,
		 r.sublevel);
	if (c->job->any_criu || is_permitted(version))
		return 0;
	c->is_refused = true;
	snprintf(c->job->error, CKPT_ERROR_MAX, CRIU_UNTESTED_REASON "; " CRIU_UNTESTED_REMEDY, version,
		 version);
	return -ENOTSUP;
}

/* ---- stepping through the points ---- */

/* COMPAT(0.6): a supervisor survives its node's return to that release, whose library records no hooks. */
static bool has_library_without_record(pid_t criu)
{
	_procfs_ struct procfs maps = procfs_open(criu, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map)) {
		_fclose_ FILE *library = strstr(map.path, "/ssi-adopt.so") ? fopen(map.path, "re") : nullptr;
		_free_ char *string = nullptr;
		size_t size = 0;

		while (library && getdelim(&string, &size, '\0', library) > 0)
			if (strcmp(string, "SSI_CONNECT_WAITING") == 0)
				return true;
		if (library)
			break;
	}
	return false;
}

static int verify_hooks(const struct criu_process *c, enum criu_hook_stage stage)
{
	char error[CKPT_ERROR_MAX];
	const int err = criu_hooks_verify(stage, error);

	if (!err || has_library_without_record(c->pid))
		return 0;
	strcpy(c->job->error, error);
	return err;
}

int criu_start_process(struct criu_process *c, struct ckpt_job *j, enum criu_req_type type)
{
	bool restore = type == CRIU_RESTORE;
	int err;

	*c = (struct criu_process){.job = j, .type = type, .sock = -1, .first_image = -1};
	c->dir = open_images(j->dir, restore);
	if (c->dir < 0 || (restore && make_first_fifo(c->dir) < 0)) {
		err = -errno;
		snprintf(j->error, sizeof(j->error), "%s: %s", j->dir, strerror(errno));
		return err;
	}
	if (type != CRIU_SINGLE_PRE_DUMP)
		boost_self();
	err = start_program(c) ?: check_version(c) ?: send_request(c);
	if (!restore)
		return err;
	c->first_image = err ?: wait_at_first_image(c);
	unlinkat(c->dir, CKPT_FIRST, 0); /* frees the name for the real image */
	return c->first_image < 0 ? c->first_image : verify_hooks(c, HOOKS_STARTED);
}

static int check_plugin(const struct criu_process *c)
{
	ssize_t len = readlinkat(c->dir, CRIU_FAILURE_LINK, c->job->error, CKPT_ERROR_MAX - 1);

	if (len < 0)
		return 0;
	c->job->error[len] = '\0';
	if (unlinkat(c->dir, CRIU_WORKERS_LINK, 0) == 0)
		c->job->kind = KIND_WORKER_RESTORE;
	return -ENOTRECOVERABLE;
}

static int check_hooks(const struct criu_process *c, const char *point)
{
	if (strcmp(point, CRIU_WRITTEN) == 0)
		return verify_hooks(c, HOOKS_DUMPED);
	if (strcmp(point, CRIU_RESTORED) == 0)
		return verify_hooks(c, HOOKS_RESTORED);
	if (strcmp(point, CRIU_COULD_RUN) == 0)
		return check_plugin(c) ?: verify_hooks(c, HOOKS_COMPLETED);
	return 0;
}

/* A CRIU that reports a failure before its last point has killed the processes without resuming them. */
static int error_before(const char *point)
{
	return point && strcmp(point, CRIU_COULD_RUN) == 0 ? -ENOTRECOVERABLE : -EIO;
}

/* If `point` is NULL, runs CRIU to completion. */
int criu_run_until_notification(struct criu_process *c, const char *point)
{
	struct criu_rpc_response r = {0};
	int err = 0;

	c->touched |= c->waits || c->first_image >= 0;
	if (c->first_image >= 0)
		err = give_first_image(c);
	else if (c->waits)
		err = reply_to_notify(c, true);
	while (err == 0) {
		err = recv_response(c, &r);
		if (err == 0 && r.type != CRIU_NOTIFY)
			return r.success && !point ? 0 : error_before(point);
		c->root = (pid_t)r.pid;
		c->waits = err == 0 && point && strcmp(r.script, point) == 0;
		if (c->waits)
			return check_hooks(c, point);
		err = err ?: reply_to_notify(c, true);
	}
	return err;
}

/* If the worker has replied already, CRIU takes this reply for the one to its next notification. */
int criu_complete_orphaned_restore(int sock)
{
	struct criu_process c = {.sock = sock};
	struct criu_rpc_response r = {0};

	reply_to_notify(&c, true);
	if (recv_response(&c, &r) < 0)
		return -ECONNRESET;
	return (r.type == CRIU_NOTIFY ? strcmp(r.script, CRIU_RUNS) == 0 : r.success) ? 0 : -EIO;
}

/* ---- finishing ---- */

/* Returns CRIU's wait status, or 0 if CRIU is not our child. */
static int wait_criu(pid_t pid)
{
	struct pollfd end = {.events = POLLIN};
	int status = 0;

	while (waitpid(pid, &status, 0) < 0) {
		if (errno == EINTR)
			continue;
		if (errno != ECHILD)
			return -errno;
		end.fd = pidfd_open(pid, 0);
		while (end.fd >= 0 && poll(&end, 1, -1) < 0 && errno == EINTR)
			;
		close_fd(&end.fd);
		break;
	}
	return status;
}

static void explain_exit(const struct criu_process *c, int status)
{
	const char *name = c->type == CRIU_RESTORE ? "restore" : c->type == CRIU_DUMP ? "dump" : "pre-dump";
	char what[128];

	if (*exec_failed)
		snprintf(what, sizeof(what),
			 "cannot run CRIU ('%.64s'); install it, or set criu in netd.conf", c->job->criu);
	else if (WIFSIGNALED(status))
		snprintf(what, sizeof(what), "CRIU was killed by signal %d", WTERMSIG(status));
	else
		snprintf(what, sizeof(what), "CRIU %s failed", name);
	error_from_log(c->job, c->type == CRIU_RESTORE ? CKPT_LOG_RESTORE : CKPT_LOG_DUMP, what);
}

int criu_finish_or_roll_back(struct criu_process *c, int err)
{
	bool refused = err && (c->waits || c->first_image >= 0 ||
			       c->is_refused); /* one of the caller's steps failed */
	int status;

	c->job->kind = c->job->kind ?: error_kind_of_errno(err);
	if (c->pid > 0 && refused && !c->touched)
		kill(c->pid, SIGKILL);
	else if (refused && reply_to_notify(c, false) == 0)
		criu_run_until_notification(c, nullptr);
	else if (!err)
		err = criu_run_until_notification(c, nullptr);
	close_fd(&c->first_image);
	close_fd(&c->sock);
	close_fd(&c->dir);
	if (c->pid <= 0) {
		if (!*c->job->error)
			snprintf(c->job->error, CKPT_ERROR_MAX, "cannot start CRIU: %s", strerror(-err));
		return err;
	}
	status = wait_criu(c->pid);
	if (refused)
		return err == -ENOTRECOVERABLE ? err : -ECANCELED;
	if (err == 0 && status == 0)
		return 0;
	explain_exit(c, status);
	return err < 0 ? err : -EIO;
}
