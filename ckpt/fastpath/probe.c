// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the fast path with this node's kernel and CRIU. The test runs as PID 1 of a new PID namespace, so
 * all of its processes end with it. It holds the client ends of the connections, and a child is the server.
 */
#include "ckpt/fastpath/probe.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/criu/criu.h"
#include "ckpt/events/events.h"
#include "ckpt/events/preload.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/image.h"
#include "ckpt/fastpath/lender.h"
#include "ckpt/processes.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/proto/supervisor/fastpath_probe.h"

#define IMAGES	       "/run/netssi" /* replaced by a private tmpfs */
#define CLIENT_ADDRESS "192.0.2.1"   /* the fast path does not take loopback addresses */
#define SERVER_ADDRESS "192.0.2.2"
#define SERVER_PID     1000 /* clear of the PIDs that CRIU takes */
#define CONNECTIONS    3    /* the last one has the highest fd, which is left to CRIU */
#define CLOSED_FD      100  /* the number of an epoll entry of the server */
#define TIMEOUT_MS     20000
#define UNSHARED_ENV   "SSI_PROBE_UNSHARED" /* the PID that has entered its own mount namespace */

struct probe {
	struct ckpt_job job;
	int client[CONNECTIONS];
	bool all_hooks;
};

/* The server replies with the index of a hook that has had no effect. */
enum hook { HOOK_NONE, HOOK_PTRACE, HOOK_EPOLL, HOOK_PLUGIN, HOOKS };
static const char *const hook_names[HOOKS] = {nullptr, "ptrace()", "epoll_ctl()", "the plugin"};

static int fail(struct probe *p, int err, const char *what)
{
	snprintf(p->job.error, sizeof(p->job.error), "%s: %s", what, strerror(-err));
	return err;
}

static struct sockaddr_in address_of(const char *text)
{
	return (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {inet_addr(text)}};
}

/* An address on the loopback device makes its whole network local. */
static int set_up_namespaces(void)
{
	struct sockaddr_in client = address_of(CLIENT_ADDRESS);
	struct ifreq up = {.ifr_name = "lo", .ifr_flags = IFF_UP}, alias = {.ifr_name = "lo:1"};
	_close_ int fd = -1;

	if (unshare(CLONE_NEWNET | CLONE_NEWIPC) < 0 ||
	    mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) < 0 ||
	    mount("proc", "/proc", "proc", 0, nullptr) < 0)
		return -errno;
	/* The test may outlive netd, and must not pin programs on the node after `netd --cleanup`. */
	if (mount("probe", "/sys/fs/bpf", "tmpfs", 0, "mode=0700") < 0)
		return -errno;
	mkdir(IMAGES, 0755);
	if (mount("probe", IMAGES, "tmpfs", 0, "mode=0700") < 0)
		return -errno;
	memcpy(&alias.ifr_addr, &client, sizeof(client));
	fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return fd < 0 || ioctl(fd, SIOCSIFFLAGS, &up) < 0 || ioctl(fd, SIOCSIFADDR, &alias) < 0 ? -errno : 0;
}

/* ---- the server ---- */

static int control_closed_fd(int epoll, int op)
{
	_close_ int fd = dup2(0, CLOSED_FD);

	return epoll_ctl(epoll, op, fd, &(struct epoll_event){0});
}

static enum hook find_failed_hook(int epoll, int fdinfo, bool was_interrupted)
{
	if (was_interrupted)
		return HOOK_PTRACE;
	if (control_closed_fd(epoll, EPOLL_CTL_MOD) < 0)
		return HOOK_EPOLL;
	return pread(fdinfo, &(char){0}, 1, 0) == 1 ? HOOK_NONE : HOOK_PLUGIN;
}

/* Answers the bytes of the connections that epoll reports. */
[[noreturn]] static void serve(struct probe *p, int listener)
{
	const bool all_hooks = p->all_hooks;
	bool was_interrupted = false;
	struct epoll_event event;
	int epoll, fdinfo;
	char byte;

	setsid();
	munmap(p, sizeof(*p)); /* CRIU would dump this shared memory */
	if (chdir("/") < 0 || dup2(listener, 0) < 0 || close_range(1, ~0U, 0) < 0)
		_exit(1);
	epoll = epoll_create1(0);
	fdinfo = all_hooks && control_closed_fd(epoll, EPOLL_CTL_ADD) == 0
			 ? open("/proc/self/fdinfo/0", O_RDONLY)
			 : -1;
	for (int i = 0; i < CONNECTIONS; i++) {
		event = (struct epoll_event){.events = EPOLLIN, .data.fd = accept(0, nullptr, nullptr)};
		epoll_ctl(epoll, EPOLL_CTL_ADD, event.data.fd, &event);
	}
	for (;;) {
		while (epoll_wait(epoll, &event, 1, -1) != 1)
			was_interrupted = true;
		if (read(event.data.fd, &byte, 1) != 1)
			_exit(1);
		byte = (char)(all_hooks ? find_failed_hook(epoll, fdinfo, was_interrupted) : HOOK_NONE);
		if (write(event.data.fd, &byte, 1) != 1)
			_exit(1);
	}
}

static int start_server(struct probe *p)
{
	struct sockaddr_in client = address_of(CLIENT_ADDRESS), server = address_of(SERVER_ADDRESS);
	_close_ int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof(server);
	pid_t pid;

	if (listener < 0 || bind(listener, (struct sockaddr *)&server, len) < 0 ||
	    listen(listener, CONNECTIONS) < 0 || getsockname(listener, (struct sockaddr *)&server, &len) < 0)
		return -errno;
	for (int i = 0; i < CONNECTIONS; i++) {
		p->client[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (bind(p->client[i], (struct sockaddr *)&client, len) < 0 ||
		    connect(p->client[i], (struct sockaddr *)&server, len) < 0)
			return -errno;
	}
	pid = ckpt_fork_with_pid_or_next_free(SERVER_PID);
	if (pid == 0)
		serve(p, listener);
	p->job.root = p->job.init = pid;
	return pid < 0 ? pid : 0;
}

/* Each reply is acknowledged at once, so that no segment is sent while the server does not exist. */
static int exchange_bytes(struct probe *p, const char *what)
{
	for (int i = 0; i < CONNECTIONS; i++) {
		struct pollfd reply = {.fd = p->client[i], .events = POLLIN};
		unsigned char byte = 0;

		if (send(reply.fd, &byte, 1, MSG_NOSIGNAL) != 1 || poll(&reply, 1, TIMEOUT_MS) != 1 ||
		    read(reply.fd, &byte, 1) != 1)
			return fail(p, -ECONNRESET, what);
		if (byte && byte < HOOKS) {
			snprintf(p->job.error, sizeof(p->job.error), "the hook in %s has no effect",
				 hook_names[byte]);
			return -ENOTSUP;
		}
		setsockopt_uint(reply.fd, SOL_TCP, TCP_QUICKACK, 1);
	}
	return 0;
}

/* ---- dump and restore ---- */

static int check_exported(struct probe *p)
{
	struct fastpath_image im;
	bool all = fastpath_image_open(&im, IMAGES) == 0 &&
		   fastpath_image_count_section_items(&im, FASTPATH_CONNECTION) == CONNECTIONS - 1 &&
		   fastpath_image_count_section_items(&im, FASTPATH_ENTRY) == CONNECTIONS - 1;

	fastpath_image_close(&im);
	return all ? 0 : fail(p, -ENOTSUP, "cannot export plain TCP connections on this kernel");
}

/* CRIU kills the server at the end. */
static int dump(struct probe *p)
{
	const pid_t pids[] = {p->job.root, 0};
	struct criu_process criu;
	int err;

	if (p->all_hooks)
		ckpt_events_before_dump(&p->job, pids);
	err = criu_start_process(&criu, &p->job, CRIU_DUMP)
		      ?: criu_run_until_notification(&criu, CRIU_ALL_STOPPED);
	err = err ?: fastpath_export_sockets(pids, (pid_t[]){0}, IMAGES, FASTPATH_REMOTE, p->job.error) ?: check_exported(p);
	if (!err && p->all_hooks)
		ckpt_events_frozen(pids);
	err = err ?: criu_run_until_notification(&criu, CRIU_WRITTEN) ?: p->all_hooks ? ckpt_events_save(&p->job) : 0;
	err = err ?: fastpath_sockets_enter_tcp_repair(pids, IMAGES, p->job.error);
	err = criu_finish_or_roll_back(&criu, err);
	if (!err)
		waitpid(p->job.root, nullptr, 0);
	return err;
}

/* If CRIU has dumped the hidden sockets as well, it fails because their fd numbers are in use. */
static int restore(struct probe *p)
{
	struct criu_process criu;
	int err;

	for (int i = 0; i < 3; i++)
		p->job.pipes[i].fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
	unsetenv(EVENTS_SAVE_ENV);
	unsetenv(EVENTS_DEADLINES_ENV);
	if (p->all_hooks)
		ckpt_events_before_restore(&p->job);
	err = criu_start_process(&criu, &p->job, CRIU_RESTORE);
	err = err ?: (p->all_hooks ? ckpt_events_patch(&p->job) : 0)
		      ?: fastpath_restore_begin_connecting(IMAGES, CKPT_TCP_IMAGES, p->job.error);
	err = err ?: criu_run_until_notification(&criu, CRIU_RESTORED) ?: fastpath_restore_await_sockets_installed(p->job.error);
	if (!err)
		fastpath_activate_restored_sockets();
	return criu_finish_or_roll_back(&criu, err);
}

static int run_probe(struct probe *p)
{
	int err = set_up_namespaces();

	if (err)
		return fail(p, err, "cannot set up the test's namespaces");
	err = fastpath_load_bpf_iterator();
	if (err)
		return fail(p, err, "cannot load the BPF iterator");
	err = start_server(p);
	if (err)
		return fail(p, err, "cannot start the test server");
	return exchange_bytes(p, "the test server does not reply") ?: dump(p) ?: restore(p)
		       ?: exchange_bytes(p, "the test server does not reply after its restore");
}

/*
 * CRIU cannot dump a mapping whose mount belongs to another namespace, so this program is executed again in
 * the new one. Returns 0 in that second run, or -1 with errno set.
 */
static int enter_mount_namespace(const char *option, const char *criu)
{
	char self[PATH_MAX], pid[16];

	snprintf(pid, sizeof(pid), "%d", getpid());
	if (strcmp(getenv(UNSHARED_ENV) ?: "", pid) == 0)
		return 0;
	if (!realpath("/proc/self/exe", self) || setenv(UNSHARED_ENV, pid, 1) < 0 || unshare(CLONE_NEWNS) < 0)
		return -1;
	return execl(self, self, option, criu, nullptr);
}

int fastpath_self_test_dump_restore(const char *option, const char *criu, const char *preload,
				    char error[CKPT_ERROR_MAX])
{
	struct probe *p =
		mmap(nullptr, sizeof(*p), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct pollfd exited = {.events = POLLIN};
	int status = -1, failure;
	pid_t pid;

	if (p != MAP_FAILED)
		*p = (struct probe){{.criu = criu,
				     .preload = preload,
				     .any_criu = true,
				     .dir = IMAGES,
				     .memory = -1,
				     .plain_fds = true},
				    .all_hooks = strcmp(option, HOOKS_PROBE_OPTION) == 0};
	pid = p == MAP_FAILED || enter_mount_namespace(option, criu) < 0 || unshare(CLONE_NEWPID) < 0
		      ? -1
		      : fork();
	if (pid < 0) {
		snprintf(error, CKPT_ERROR_MAX, "cannot start the test: %s", strerror(errno));
		return -EAGAIN;
	}
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		_exit(run_probe(p) < 0);
	}
	exited.fd = pidfd_open(pid, 0);
	if (poll(&exited, 1, TIMEOUT_MS) != 1)
		kill(pid, SIGKILL);
	waitpid(pid, &status, 0);
	if (status)
		snprintf(error, CKPT_ERROR_MAX, "%s", *p->job.error ? p->job.error : "the test timed out");
	close_fd(&exited.fd);
	failure = p->job.kind == KIND_PRELOAD ? -ELIBACC : -ENOTSUP;
	munmap(p, sizeof(*p));
	return status ? failure : 0;
}
