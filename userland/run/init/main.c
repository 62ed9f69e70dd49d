// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-init is the root of an application's process tree. ssi-run starts it in one of two ways:
 *
 *   ssi-init UID GID GROUPS CMD...  run CMD; "-" for UID, GID and GROUPS keeps the current values
 *   ssi-init PID                    CRIU restores CMD as a child with this PID
 *
 * ssi-init reaps orphans, forwards signals, and exits with the status of CMD. If $SSI_AWAIT is set, CMD
 * starts only once those directories exist, which gives time to migrate the application to the node that
 * has them (start_at_data.c). If $SSI_IMAGE_WORKDIR is set, CMD runs in an image's root.
 * As PID 1 of an image's nested namespace, ssi-init becomes CMD instead of forking it.
 * Further instructions are described in app/init_protocol.h.
 * ssi-init may be migrated too, so it is small, statically linked and keeps no
 * file open except /dev/null.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/image/launch.h"
#include "userland/lib/image/root.h"
#include "userland/lib/image/call_filter.h"
#include "userland/lib/util/array.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/init/daemon.h"
#include "userland/run/init/forward.h"
#include "userland/run/init/prepare.h"

static bool dirs_exist(char *dirs)
{
	char *next;
	struct stat st;
	bool is;

	for (; dirs; dirs = next ? next + 1 : nullptr) {
		next = strstr(dirs, "//");
		if (next)
			*next = '\0';
		is = stat(dirs, &st) == 0 && S_ISDIR(st.st_mode);
		if (next)
			*next = '/';
		if (!is)
			return false;
	}
	return true;
}

/*
 * The list is passed in the environment, so that the command line stays compatible with supervisors started
 * before an upgrade.
 */
static void await_dirs(void)
{
	const struct timespec pause = {.tv_nsec = 5000000};
	char *dirs = getenv(SSI_AWAIT);

	while (dirs && !dirs_exist(dirs))
		nanosleep(&pause, nullptr);
	unsetenv(SSI_AWAIT);
}

static const char *exec_remedy(const char *program, int err)
{
	if (err == ENOEXEC)
		return "use a program or an image that was built for this node's architecture";
	if (err == ENOENT && strchr(program, '/') && access(program, F_OK) == 0)
		return "its interpreter is missing; check its first line, which must not end in CRLF";
	if (err == ENOENT && strchr(program, ' '))
		return "give each word as a separate argument";
	return "check its name, PATH and permissions";
}

[[noreturn]] static void exec_as_user(char **argv)
{
	char **cmd = prepare_program(argv[1], argv[2], argv[3], argv + 4);
	int err;

	execvp(*cmd, cmd);
	err = errno;
	fprintf(stderr, "ssi-run: error: cannot run '%s': %s; %s\n", *cmd, strerror(err),
		exec_remedy(*cmd, err));
	_exit(err == ENOENT ? 127 : 126);
}

static void exec_command(char **argv)
{
	sigset_t none;

	setpgid(0, 0);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, nullptr);
	await_dirs();
	if (!getenv(IMAGE_WORKDIR_ENV))
		exec_as_user(argv);
	image_launch("/proc/self/exe", argv);
	_exit(125);
}

/* ---- Entering an image's root; see lib/image/launch.h ---- */

/* The set is podman's default without CAP_SYS_CHROOT, which would let the program leave its root. */
static int drop_capabilities(void)
{
	const unsigned long long kept = 1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER |
					1U << CAP_FSETID | 1U << CAP_KILL | 1U << CAP_SETGID |
					1U << CAP_SETUID | 1U << CAP_SETPCAP | 1U << CAP_NET_BIND_SERVICE |
					1U << CAP_SETFCAP;
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];

	for (int cap = 0; cap < 64; cap++)
		if (!(kept >> cap & 1) && prctl(PR_CAPBSET_READ, cap, 0, 0, 0) > 0 &&
		    prctl(PR_CAPBSET_DROP, cap, 0, 0, 0) < 0)
			return -1;
	if (syscall(SYS_capget, &head, sets) < 0)
		return -1;
	sets[0].effective = sets[0].permitted &= (__u32)kept;
	sets[0].inheritable = 0;
	sets[1] = (struct __user_cap_data_struct){0};
	return (int)syscall(SYS_capset, &head, sets);
}

/* Through an fd of the node's /dev/null, the program could change that file's owner and mode. */
static int reopen_null(void)
{
	struct stat st;

	for (int fd = 0; fd < 3; fd++) {
		if (fstat(fd, &st) < 0 || !S_ISCHR(st.st_mode) || st.st_rdev != makedev(1, 3))
			continue;
		close(fd);
		if (open("/dev/null", O_RDWR) != fd)
			return -1;
	}
	return 0;
}

/* The image need not contain its working directory. A new one belongs to the program's user. */
static int enter_workdir(char *dir, uid_t uid, gid_t gid)
{
	for (char *slash = dir; (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		mkdir(dir, 0755);
	}
	return mkdir(dir, 0755) == 0 && chown(dir, uid, gid) < 0 ? -1 : chdir(dir);
}

static void set_host_variable(void)
{
	char name[HOST_NAME_MAX + 1];

	if (gethostname(name, sizeof(name)) == 0)
		setenv("HOSTNAME", name, 0);
}

/* A process that has migrated to its data got the filter from the restore, and Linux allows only one such filter. */
static bool has_setuid_filter(void)
{
	return open("", O_WRONLY | O_CREAT, S_ISUID) < 0 && errno == EPERM;
}

/* The capabilities are dropped first, because the working directory may lead through /proc/1/root. */
static void launch(char **argv)
{
	char *workdir = getenv(IMAGE_WORKDIR_ENV);
	const int filtered = has_setuid_filter() ? 1 : setuid_filter_install();

	umask(022);
	if (filtered < 0 || (filtered && prctl(PR_CAPBSET_DROP, CAP_SETFCAP, 0, 0, 0) < 0)) {
		fprintf(stderr,
			"ssi-run: error: cannot keep the image from creating setuid files: %s; use a kernel "
			"with seccomp, or only read-only mounts\n",
			strerror(errno));
		_exit(125);
	}
	if (!workdir || chroot(IMAGE_ROOT) < 0 || chdir("/") < 0 || reopen_null() < 0 ||
	    drop_capabilities() < 0 ||
	    enter_workdir(workdir, (uid_t)atol(argv[1]), (gid_t)atol(argv[2])) < 0) {
		fprintf(stderr,
			"ssi-run: error: cannot enter the image's working directory: %s; use --workdir\n",
			strerror(errno));
		_exit(125);
	}
	unsetenv(IMAGE_WORKDIR_ENV);
	set_host_variable();
	exec_as_user(argv);
}

/* ---- Supervising CMD ---- */

/* Exits with the same status or signal as CMD. */
static void exit_with_status(int status)
{
	const struct rlimit no_core = {0, 0};
	sigset_t one;
	int sig;

	if (WIFEXITED(status))
		_exit(WEXITSTATUS(status));
	sig = WTERMSIG(status);
	setrlimit(RLIMIT_CORE, &no_core);
	signal(sig, SIG_DFL);
	sigemptyset(&one);
	sigaddset(&one, sig);
	raise(sig);
	sigprocmask(SIG_UNBLOCK, &one, nullptr);
	_exit(128 + sig);
}

/*
 * Joins the namespaces that CRIU created for CMD, because CRIU cannot dump a process tree that spans
 * several of them.
 */
static bool join_namespaces(pid_t cmd)
{
	static const char *const all[] = {"ipc", "time"};
	bool there = true;

	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		char path[64];
		int fd;

		snprintf(path, sizeof(path), "/proc/%d/ns/%s", cmd, all[i]);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		there = fd >= 0 && setns(fd, 0) == 0 && there;
		if (fd >= 0)
			close(fd);
	}
	return there;
}

/* If *joins is set, CRIU is also our child, and its exit means that CMD has been restored. */
static void reap(pid_t *cmd, bool *joins)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		if (pid == *cmd && !daemon_follow(cmd, status))
			exit_with_status(status);
		else if (*joins)
			*joins = !join_namespaces(*cmd);
	/* Another process has reaped the daemon, or there never was one. */
	if (pid < 0 && daemon_is_expected())
		_exit(0);
}

static void release_stdio_and_cwd(void)
{
	int fd = open("/dev/null", O_RDWR);

	for (int i = 0; i < 3; i++)
		dup2(fd, i);
	if (fd > 2)
		close(fd);
	if (chdir("/") < 0)
		_exit(125);
}

/* CRIU cannot dump a file whose mount is covered. The children and the pending signals survive execv(). */
static void reopen_own_files(char **argv)
{
	char self[PATH_MAX] = "";

	unsetenv(INIT_REOPENS);
	if (readlink("/proc/self/exe", self, sizeof(self) - 1) > 0)
		execv(self, argv);
	release_stdio_and_cwd();
}

int main(int argc, char **argv)
{
	const struct timespec pid_file_poll = {.tv_nsec = 20000000};
	bool joins = argc == 2;
	sigset_t all;
	pid_t cmd;
	int sig;

	forward_signals_if_asked(argv);
	while (argc > 1 && strcmp(argv[1], INIT_PROBE) == 0)
		pause();
	if (argc == 6 && strcmp(argv[1], INIT_COMMAND) == 0)
		prepare_exec_command(argv[2], argv[3], argv[4], argv[5]);
	if (argc < 5 && !joins) {
		fprintf(stderr, "ssi-init is an internal helper; use ssi-run\n");
		return 125;
	}
	if (!joins && strcmp(argv[0], IMAGE_LAUNCHER) == 0)
		launch(argv);
	if (!joins && getpid() == 1)
		exec_command(argv);
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, nullptr);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	cmd = joins ? atoi(argv[1]) : fork();
	if (cmd < 0)
		return 125;
	if (cmd == 0)
		exec_command(argv);
	release_stdio_and_cwd();
	for (;;) {
		sig = cmd ? sigwaitinfo(&all, nullptr) : sigtimedwait(&all, nullptr, &pid_file_poll);
		if (sig == SIGCHLD)
			reap(&cmd, &joins);
		else if (sig > 0 && cmd)
			kill(cmd, sig);
		if (!joins && getenv(INIT_REOPENS))
			reopen_own_files(argv);
		if (!cmd)
			cmd = daemon_find();
	}
}
