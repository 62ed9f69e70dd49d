// SPDX-License-Identifier: GPL-2.0
/* Carries out the jobs of a plan. See peer_plan.h. */
#include "ckpt/sockets/unix/peer_plan.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sched.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "ckpt/criu/worker_fds.h"
#include "ckpt/sockets/unix/bind_aside.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"

/* The first actor's listener goes one way through the mailbox. The finished connection and the worker's socket go the other. */
enum { SENDS_LISTENER = 0, GETS_LISTENER = 1, SENDS_ENDS = 1, GETS_ENDS = 0 };

#define PID_WAIT_MS 200 /* another restored process may be using the same PID for a job of its own */

/* ---- the files ---- */

static int map_file(int images, const char *name, const void **data, size_t *size)
{
	_close_ int fd = openat(images, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	*size = (size_t)st.st_size;
	*data = mmap(nullptr, *size, PROT_READ, MAP_PRIVATE, fd, 0);
	return *data == MAP_FAILED ? -errno : 0;
}

int peercred_plan_mmap(struct peercred_restore_plan *plan, int images)
{
	const void *jobs = nullptr, *identities = nullptr;
	size_t size = 0, unused;
	int err = map_file(images, PEER_PLAN_FILE, &jobs, &size);

	*plan = (struct peercred_restore_plan){0};
	if (err)
		return err == -ENOENT ? 0 : err;
	err = map_file(images, PEERS_FILE, &identities, &unused);
	if (!err)
		*plan = (struct peercred_restore_plan){jobs, size / sizeof(*plan->job), identities};
	return err;
}

const struct unix_peer_credentials *peercred_plan_get_credentials(const struct peercred_restore_plan *plan,
								  const struct peer_actor *actor)
{
	return actor->identity == PEER_IDENTITY_NOBODY ? &peer_nobody
						       : (const void *)(plan->identities + actor->identity);
}

/* ---- the mailbox ---- */

static int open_mailbox(const struct peercred_restore_job *job, int end)
{
	_close_ int worker = worker_fds_open(job->worker);

	return worker < 0 ? -1 : worker_fds_take(worker, job->mailbox[end]);
}

static int send_sockets(const struct peercred_restore_job *job, int end, const int *fds, int n)
{
	_close_ int mailbox = open_mailbox(job, end);
	struct msghdr m = {0};
	FDPASS_BUFFER(control, 2);

	fdpass_put(&m, control.buf, fds, n);
	return mailbox < 0 || syscall(SYS_sendmsg, mailbox, &m, 0) < 0 ? -errno : 0;
}

static int receive_sockets(const struct peercred_restore_job *job, int end, int flags, int *fds, size_t n)
{
	_close_ int mailbox = open_mailbox(job, end);
	FDPASS_BUFFER(control, 2);
	struct msghdr m = {.msg_control = control.buf, .msg_controllen = sizeof(control.buf)};

	if (mailbox < 0 || TEMP_FAILURE_RETRY(syscall(SYS_recvmsg, mailbox, &m, flags)) < 0)
		return -errno;
	if (!CMSG_FIRSTHDR(&m) || control.align.cmsg_len != CMSG_LEN(n * sizeof(*fds)))
		return -EMFILE;
	memcpy(fds, CMSG_DATA(&control.align), n * sizeof(*fds));
	return 0;
}

int peercred_job_put_listener(const struct peercred_restore_job *job, int sock)
{
	return send_sockets(job, SENDS_LISTENER, &sock, 1);
}

int peercred_job_put_bound_socket(const struct peercred_restore_job *job, int sock)
{
	return send_sockets(job, SENDS_ENDS, &sock, 1);
}

int peercred_job_take_listener(const struct peercred_restore_job *job)
{
	int sock = -1;

	return receive_sockets(job, GETS_LISTENER, MSG_DONTWAIT, &sock, 1) ?: sock;
}

int peercred_job_take_socket_pair(const struct peercred_restore_job *job, int ends[2])
{
	return receive_sockets(job, GETS_ENDS, MSG_DONTWAIT, ends, 2);
}

/* ---- the calls that record an identity ---- */

struct making {
	const struct peercred_restore_job *job;
	int type;
	int listener, ends[2];
	int tmpfs;	       /* -1 if neither end has a path */
	struct sockaddr_un at; /* the file in `tmpfs` of a listener that has a path */
};

static void making_free(struct making *m)
{
	close_fd(&m->listener);
	close_fd(&m->ends[0]);
	close_fd(&m->ends[1]);
	close_fd(&m->tmpfs);
}

static int open_tmpfs(struct making *m)
{
	_close_ int worker = -1;

	if (!*m->job->names.of[0].path && !*m->job->names.of[1].path)
		return 0;
	snprintf(m->at.sun_path, sizeof(m->at.sun_path), "%u", m->job->inode);
	worker = worker_fds_open(m->job->worker);
	m->tmpfs = worker < 0 ? -1 : worker_fds_take(worker, m->job->tmpfs);
	return m->tmpfs < 0 ? -errno : 0;
}

static int name_end(const struct making *m, int end)
{
	const struct streams_name abstract = peer_name_abstract(&m->job->names.of[end], m->type);
	const char *path = m->job->names.of[end].path;

	if (abstract.len)
		return unix_bind_name(m->ends[end], &abstract);
	return *path ? unix_bind_aside(m->tmpfs, m->ends[end], path, nullptr, nullptr) : 0;
}

static int make_pair(void *making)
{
	struct making *m = making;

	return syscall(SYS_socketpair, AF_UNIX, m->type, 0, m->ends) < 0 ? -errno : 0;
}

/* After a rename, the kernel's path would not end with a relative name, and CRIU could not dump the connection again. */
static int link_listener(void *making, int temporary, const char *inner)
{
	const struct making *m = making;

	return linkat(temporary, inner, m->tmpfs, m->at.sun_path, 0) < 0 ? -errno : 0;
}

/* The accepted end inherits the address. A listener needs one, so the kernel chooses an abstract one if that end has no name. */
static int make_listener(struct making *m)
{
	static const struct sockaddr any = {.sa_family = AF_UNIX};

	if (m->job->names.of[1].abstract_len)
		return receive_sockets(m->job, GETS_ENDS, MSG_DONTWAIT, &m->listener, 1);
	m->listener = socket(AF_UNIX, m->type | SOCK_NONBLOCK, 0);
	if (m->listener >= 0 && *m->job->names.of[1].path)
		return unix_bind_aside(m->tmpfs, m->listener, m->job->names.of[1].path, link_listener, m);
	return m->listener < 0 || bind(m->listener, &any, sizeof(any.sa_family)) < 0 ? -errno : 0;
}

static int start_listener(void *making)
{
	const struct making *m = making;

	return syscall(SYS_listen, m->listener, SOMAXCONN) < 0 ? -errno : 0;
}

static int connect_to_file(const struct making *m)
{
	_close_ int cwd = open(".", O_PATH | O_CLOEXEC);
	int err;

	if (cwd < 0 || fchdir(m->tmpfs) < 0)
		return -errno;
	err = syscall(SYS_connect, m->ends[0], &m->at, sizeof(m->at)) < 0 ? -errno : 0;
	unlink(m->at.sun_path);
	return fchdir(cwd) < 0 ? -errno : err;
}

static int make_client(void *making)
{
	struct making *m = making;
	const struct peer_name *server = &m->job->names.of[1];
	struct sockaddr_un to;
	socklen_t len = sizeof(to);

	m->ends[0] = socket(AF_UNIX, m->type | SOCK_NONBLOCK, 0);
	if (m->ends[0] < 0 || getsockname(m->listener, (struct sockaddr *)&to, &len) < 0)
		return -errno;
	if (*server->path)
		return connect_to_file(m);
	if (server->abstract_len) { /* getsockname() does not report an alias */
		memcpy(to.sun_path, server->path, server->abstract_len);
		len = (socklen_t)sizeof(to.sun_family) + server->abstract_len;
	}
	return connect(m->ends[0], (struct sockaddr *)&to, len) < 0 ? -errno : 0;
}

/* Any program on the node can connect to the address, so a byte identifies the client's connection. */
static int accept_client(struct making *m)
{
	for (char byte = 0;;) {
		_close_ int fd = accept(m->listener, nullptr, nullptr);

		if (fd < 0)
			return -errno;
		if (send(fd, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1 && read(m->ends[0], &byte, 1) == 1) {
			m->ends[1] = take_fd(fd);
			return 0;
		}
	}
}

/* The jobs of an abstract name share their listener, and must not accept each other's clients. Closing it releases the lock. */
static int take_listener(struct making *m)
{
	const struct flock lock = {.l_type = F_WRLCK};
	const int err = receive_sockets(m->job, GETS_LISTENER, 0, &m->listener, 1);

	return err ?: TEMP_FAILURE_RETRY(syscall(SYS_fcntl, m->listener, F_SETLKW, &lock)) < 0 ? -errno : 0;
}

static int act(const struct peercred_restore_job *job, int actor, const struct unix_peer_credentials *id)
{
	_cleanup_(making_free) struct making m = {job, job->argument, -1, {-1, -1}, -1, {AF_UNIX}};
	int err = open_tmpfs(&m);

	if (err)
		return err;
	if (job->kind != PEER_CONNECTION) {
		err = peercred_run_with_credentials(id, make_pair, &m) ?: name_end(&m, 1);
	} else if (actor == 0) {
		err = make_listener(&m) ?: peercred_run_with_credentials(id, start_listener, &m);
		return err ?: send_sockets(job, SENDS_LISTENER, &m.listener, 1);
	} else {
		err = take_listener(&m) ?: peercred_run_with_credentials(id, make_client, &m) ?: accept_client(&m);
	}
	return err ?: name_end(&m, 0) ?: send_sockets(job, SENDS_ENDS, m.ends, 2);
}

/* ---- temporary processes ---- */

/* The child has no exit signal, because CRIU's handler would take its exit for a failure. */
pid_t peercred_fork_as(pid_t pid, int wait_ms)
{
	struct clone_args any = {}, exact = {.set_tid = (uintptr_t)&pid, .set_tid_size = 1};
	long child;

	while ((child = syscall(SYS_clone3, &exact, sizeof(exact))) < 0 && errno == EEXIST && wait_ms-- > 0)
		usleep(1000);
	return (pid_t)(child < 0 ? syscall(SYS_clone3, &any, sizeof(any)) : child);
}

int peercred_await_child(pid_t child)
{
	int status = 0;

	if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, __WALL)) < 0)
		return -errno;
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}

static int connect_in_child(const struct peercred_restore_plan *plan, const struct peercred_restore_job *job)
{
	const pid_t child = peercred_fork_as(job->actor[1].pid, PID_WAIT_MS);

	if (child == 0)
		_exit(-act(job, 1, peercred_plan_get_credentials(plan, &job->actor[1])));
	return peercred_await_child(child);
}

/* ---- all jobs ---- */

bool peercred_job_needs_syscall_from_end(const struct peercred_restore_job *job, int actor)
{
	return actor == 0 ? job->kind != PEER_LISTENER : job->kind == PEER_CONNECTION;
}

int peercred_plan_run_jobs_for_pid(const struct peercred_restore_plan *plan, int actor, pid_t pid,
				   bool restored)
{
	int err = 0;

	for (size_t i = 0; !err && i < plan->n; i++) {
		const struct peer_actor *a = &plan->job[i].actor[actor];

		if (!peercred_job_needs_syscall_from_end(&plan->job[i], actor) || a->pid != pid ||
		    a->restored != restored || a->is_forked)
			continue;
		err = act(&plan->job[i], actor, peercred_plan_get_credentials(plan, a));
		if (!err && plan->job[i].actor[1].is_forked)
			err = connect_in_child(plan, &plan->job[i]);
	}
	return err;
}
