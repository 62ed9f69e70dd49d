// SPDX-License-Identifier: GPL-2.0
/* Lists what the target's kernel must provide: the limits, interfaces, ports and virtual files that a restore needs. */
#include <arpa/inet.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "ckpt/check/check.h"
#include "ckpt/check/needs/parts.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/kernel/lsm.h"

/* Hardly any node has lower limits, so smaller needs are not listed. */
#define MAPPINGS_GRANTED 1024
#define FDS_GRANTED	 1024
#define PORTS_MAX	 1024 /* keeps the list within a message; the restore checks further ones */
#define PID_MAX_LIMIT	 (4L << 20)
#define PIDS_GRANTED	 32768
#define FILES_ENOUGH	 (1UL << 20) /* the default of fs.nr_open; a higher limit stands for "infinity" */
#define WORKER_PIDS	 1025
/* CRIU has this many mappings and fds of its own in a process while it restores it. */
#define CRIU_MAPPINGS 128
#define CRIU_FDS      32

struct kernel_needs {
	json_t *list;
	long mappings, fds, watches, epoll_entries, inotifies, fanotifies, ports, pid, huge_kib;
	rlim_t hard[RLIM_NLIMITS];
	int64_t used[RLIM_NLIMITS]; /* only of processes and signals */
};

json_t *target_require_path(json_t *list, const char *path, const char *reason, const char *remedy)
{
	char key[PATH_MAX + 1];

	snprintf(key, sizeof(key), "?%s", path);
	json_object_set_new(list, key, json_pack("{ss ss}", "reason", reason, "remedy", remedy));
	return json_object_get(list, key);
}

void target_require_sysctl_minimum(json_t *list, const char *sysctl, long least, long granted)
{
	char key[64];

	snprintf(key, sizeof(key), "!%s", sysctl);
	if (least > granted)
		json_object_set_new(list, key, json_pack("{sI}", "least", (json_int_t)least));
}

/* Closes the file. */
static long count_lines(struct procfs opened, const char *prefix)
{
	_procfs_ struct procfs file = opened;
	long n = 0;

	while (procfs_next_line(&file))
		n += strncmp(file.line, prefix, strlen(prefix)) == 0;
	return n;
}

static bool is_below(const char *path, const char *dir)
{
	return files_path_is_in_data_dirs((char *const[]){(char *)dir, nullptr}, path);
}

/* The application's cgroup is created only after the check. */
static void add_virtual_file(json_t *list, const char *link)
{
	const char *path = image_inner(link) ?: link;

	if ((is_below(path, "/sys") && !is_below(path, "/sys/fs/cgroup")) || is_below(path, "/proc/sys"))
		target_require_path(
			list, path, "the target's kernel lacks this file, which the application has open",
			"make the program close it, or choose a node with the same devices and modules");
}

void target_require_network_interface(json_t *list, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/sys/class/net/%s", name);
	target_require_path(
		list, path,
		"a socket is bound to this interface (SO_BINDTODEVICE), which the target node lacks",
		"give the interface the same name on both nodes");
}

static void add_interface(json_t *list, int fd)
{
	char name[IFNAMSIZ] = "";
	socklen_t len = sizeof(name);

	if (getsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name, &len) == 0 && *name)
		target_require_network_interface(list, name);
}

/* Returns "tcp" or "udp" if the restore can find the socket's port taken, else NULL. Connections share any port. */
static const char *port_protocol(int fd)
{
	int protocol = sockopt_get(fd, SOL_SOCKET, SO_PROTOCOL), type = sockopt_get(fd, SOL_SOCKET, SO_TYPE);

	if (protocol == IPPROTO_TCP && type == SOCK_STREAM && !socket_was_ever_connected(fd))
		return "tcp";
	return protocol == IPPROTO_UDP && type == SOCK_DGRAM ? "udp" : nullptr;
}

static const char *port_use(int fd)
{
	bool alone = sockopt_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM
			     ? !sockopt_get(fd, SOL_SOCKET, SO_REUSEADDR)
			     : sockopt_get(fd, SOL_SOCKET, SO_ACCEPTCONN);

	return alone && !sockopt_get(fd, SOL_SOCKET, SO_REUSEPORT) ? "bound" : "reused";
}

static void add_port(struct kernel_needs *k, int fd)
{
	union {
		struct sockaddr any;
		struct sockaddr_in four;
		struct sockaddr_in6 six;
	} at = {0};
	socklen_t len = sizeof(at);
	char key[32], address[INET6_ADDRSTRLEN];
	const char *protocol;

	if (getsockname(fd, &at.any, &len) < 0 ||
	    (at.any.sa_family != AF_INET && at.any.sa_family != AF_INET6) || !at.four.sin_port ||
	    !(protocol = port_protocol(fd)) || k->ports++ >= PORTS_MAX)
		return;
	if (at.any.sa_family == AF_INET)
		inet_ntop(AF_INET, &at.four.sin_addr, address, sizeof(address));
	else if (IN6_IS_ADDR_V4MAPPED(&at.six.sin6_addr))
		inet_ntop(AF_INET, &at.six.sin6_addr.s6_addr32[3], address, sizeof(address));
	else
		inet_ntop(AF_INET6, &at.six.sin6_addr, address, sizeof(address));
	snprintf(key, sizeof(key), "&%u/%s", ntohs(at.four.sin_port), protocol);
	if (!json_object_get(k->list, key))
		json_object_set_new(k->list, key, json_pack("{s[] s[]}", "bound", "reused"));
	json_array_append_new(json_object_get(json_object_get(k->list, key), port_use(fd)),
			      json_pack("{ss sb}", "address", address, "only6",
					sockopt_get(fd, IPPROTO_IPV6, IPV6_V6ONLY) > 0));
}

static void add_socket(struct kernel_needs *k, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);

	add_interface(k->list, fd);
	add_port(k, fd);
}

static void add_object(void *arg, const struct ckpt_process_fd *f)
{
	struct kernel_needs *k = arg;

	if (S_ISSOCK(f->st.st_mode) && (!open_socket_is_plain(&f->socket) || f->socket.state == TCP_CLOSE))
		add_socket(k, f);
	else if (S_ISREG(f->st.st_mode) || S_ISDIR(f->st.st_mode))
		add_virtual_file(k->list, f->link);
}

void target_require_kernel_objects(json_t *list, const pid_t *pids)
{
	fds_for_each(pids, add_object, &(struct kernel_needs){.list = list});
}

static void count_fd(void *arg, const struct ckpt_process_fd *f)
{
	struct kernel_needs *k = arg;
	char info[32];

	if (f->fd > k->fds)
		k->fds = f->fd;
	snprintf(info, sizeof(info), "fdinfo/%d", f->fd);
	k->inotifies += strcmp(f->link, "anon_inode:inotify") == 0;
	k->fanotifies += strcmp(f->link, "anon_inode:[fanotify]") == 0;
	if (strcmp(f->link, "anon_inode:inotify") == 0)
		k->watches += count_lines(procfs_open(f->pid, info), "inotify wd:");
	else if (strcmp(f->link, "anon_inode:[eventpoll]") == 0)
		k->epoll_entries += count_lines(procfs_open(f->pid, info), "tfd:");
}

/* CRIU restores the profile by its name. */
static void add_apparmor_profile(json_t *list, pid_t pid)
{
	json_t *need = json_object_get(list, "?" APPARMOR_PROFILES);
	char name[PATH_MAX];

	if (!apparmor_profile_of(pid, name, sizeof(name)))
		return;
	if (!need) {
		need = target_require_path(list, APPARMOR_PROFILES,
					   "AppArmor confines the application, but is off on the target node",
					   "enable AppArmor there, and load the application's profile");
		json_object_set_new(need, "profiles", json_object());
	}
	json_object_set_new(json_object_get(need, "profiles"), name, json_true());
}

static pid_t highest_thread_id(pid_t pid)
{
	pid_t highest = 0;

	proc_each_thread(thread, pid) {
		const pid_t id = process_pid_in_own_namespace(thread.number);

		highest = MAX(highest, id);
	}
	return highest;
}

static long huge_page_kib(void)
{
	return value_read("Hugepagesize:", 2048, "/proc/meminfo");
}

/*
 * The target's workers take a range of PIDs that is free on the source. If its pid_max is too low for that, they take
 * the highest ones. From Linux 6.14, the application's namespace can have a higher pid_max than this process.
 */
static long needed_pid_max(long pid)
{
	const long own = value_read("", PID_MAX_LIMIT, "/proc/sys/kernel/pid_max");

	return MIN(pid + WORKER_PIDS, pid < own ? own : PID_MAX_LIMIT);
}

/* ssi-init has the supervisor's limits, and does not need them. */
static void add_hard_limits(struct kernel_needs *k, pid_t pid)
{
	const int64_t signals = procfs_status(pid, "SigQ", 0, 0); /* of its user */
	struct rlimit limit;

	if (strcmp(procfs_stat(pid).comm, "ssi-init") == 0)
		return;
	for (int i = 0; i < RLIM_NLIMITS; i++)
		if (procfs_limit(pid, i, &limit))
			k->hard[i] = MAX(k->hard[i], limit.rlim_max);
	k->used[RLIMIT_NPROC] += procfs_status(pid, "Threads", 0, 0);
	k->used[RLIMIT_SIGPENDING] = MAX(k->used[RLIMIT_SIGPENDING], signals);
}

static void require_hard_limits(struct kernel_needs *k)
{
	char key[32];

	k->hard[RLIMIT_NOFILE] = MIN(k->hard[RLIMIT_NOFILE], FILES_ENOUGH);
	for (int i = 0; i < RLIM_NLIMITS; i++) {
		if (!k->hard[i])
			continue;
		snprintf(key, sizeof(key), "*ulimit %s", ulimit_names[i]);
		json_object_set_new(k->list, key,
				    json_pack("{ss si sI sI}", "kind", "limit", "resource", i, "hard",
					      (json_int_t)k->hard[i], "used", (json_int_t)k->used[i]));
	}
}

void target_require_kernel_features(json_t *list, const pid_t *pids)
{
	struct kernel_needs k = {.list = list};

	fds_for_each(pids, count_fd, &k);
	target_require_aio_rings(list, pids);
	for (; pids && *pids; pids++) {
		long mappings = fds_process_is_redundant(*pids) ? 0 : count_lines(fds_open_maps(*pids), "");
		long huge_kib =
			procfs_status(*pids, "HugetlbPages", 0, 0); /* processes may share the pages */
		const pid_t highest = highest_thread_id(*pids);

		k.mappings = MAX(k.mappings, mappings);
		k.pid = MAX(k.pid, highest);
		k.huge_kib = MAX(k.huge_kib, huge_kib);
		add_apparmor_profile(list, *pids);
		add_hard_limits(&k, *pids);
	}
	require_hard_limits(&k);
	target_require_sysctl_minimum(list, "kernel.pid_max", needed_pid_max(k.pid), PIDS_GRANTED);
	target_require_sysctl_minimum(list, "vm.nr_hugepages", k.huge_kib ? k.huge_kib / huge_page_kib() : 0,
				      0);
	target_require_sysctl_minimum(list, "vm.max_map_count", k.mappings + CRIU_MAPPINGS, MAPPINGS_GRANTED);
	target_require_sysctl_minimum(list, "fs.nr_open", k.fds + CRIU_FDS, FDS_GRANTED);
	target_require_sysctl_minimum(list, "fs.inotify.max_user_watches", k.watches, 0);
	target_require_sysctl_minimum(list, "fs.inotify.max_user_instances", k.inotifies, 0);
	target_require_sysctl_minimum(list, "fs.fanotify.max_user_groups", k.fanotifies, 0);
	target_require_sysctl_minimum(list, "fs.epoll.max_user_watches", k.epoll_entries, 0);
}
