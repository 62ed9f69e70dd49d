/* SPDX-License-Identifier: GPL-2.0 */
/* netctl check: what this machine has of what netssi needs; a remedy each. Needs no netd. */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include <linux/inet_diag.h>
#include <linux/magic.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "userland/lib/cleanup.h"
#include "userland/lib/netdclient.h"
#include "userland/lib/nl.h"
#include "userland/lib/print.h"
#include "userland/lib/soft_dirty.h"
#include "userland/tools/conf_value.h"
#include "userland/tools/core_module.h"
#include "userland/tools/criu_program.h"
#include "userland/tools/log_disk.h"
#include "userland/tools/netctl.h"

static void add(json_t *list, const char *what, const char *ok, const char *text, const char *remedy)
{
	bool fine = !strcmp(ok, "ok");

	json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s}", "what", what, "ok", ok, "text", text,
					      "remedy", fine ? "" : remedy));
}

/* "ok" or how bad it is that it is not. */
static const char *verdict(bool ok, const char *bad)
{
	return ok ? "ok" : bad;
}

static void check_kernel(json_t *list)
{
	unsigned int major = 0, minor = 0;
	struct utsname u;
	bool ok;

	uname(&u);
	sscanf(u.release, "%u.%u", &major, &minor);
	ok = major > 6 || (major == 6 && minor >= 12);
	/* From 6.1 on it loads, but nobody tries it there. */
	add(list, "kernel", verdict(ok, major == 6 && minor >= 1 ? "warn" : "fail"), u.release,
	    "boot Linux 6.12 or newer (Debian 13's)");
	ok = access("/sys/kernel/btf/vmlinux", R_OK) == 0;
	add(list, "btf", verdict(ok, "fail"),
	    ok ? "the kernel describes its types" : "no /sys/kernel/btf/vmlinux",
	    "use a kernel with CONFIG_DEBUG_INFO_BTF, as Debian's are");
}

static bool is_mounted(const char *path, long magic)
{
	struct statfs s;

	return statfs(path, &s) == 0 && s.f_type == magic;
}

static void check_mounts(json_t *list)
{
	bool bpf = is_mounted("/sys/fs/bpf", BPF_FS_MAGIC);
	bool cgroup = is_mounted("/sys/fs/cgroup", CGROUP2_SUPER_MAGIC) ||
		      is_mounted("/sys/fs/cgroup/unified", CGROUP2_SUPER_MAGIC);

	add(list, "bpffs", verdict(bpf, "warn"), bpf ? "mounted at /sys/fs/bpf" : "nothing at /sys/fs/bpf",
	    "mount -t bpf bpf /sys/fs/bpf (netd does it, too)");
	add(list, "cgroup2", verdict(cgroup, "warn"), cgroup ? "mounted" : "not mounted",
	    "boot without systemd.unified_cgroup_hierarchy=0");
}

/* The first line of a small file, "" when there is none. */
static void read_line(const char *path, char *out, size_t size)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, out, size - 1);

	out[n > 0 ? n : 0] = '\0';
	out[strcspn(out, "\n")] = '\0';
}

static void check_lockdown(json_t *list)
{
	char line[128];
	bool strict;

	read_line("/sys/kernel/security/lockdown", line, sizeof(line));
	strict = strstr(line, "[confidentiality]") != NULL;
	add(list, "lockdown", verdict(!strict, "fail"), *line ? line : "none",
	    "boot without lockdown=confidentiality: it forbids BPF programs to read the kernel");
}

/* Exit status of a program without a word on the screen; -1 when it cannot be run. */
static int quiet_run(char *const argv[])
{
	posix_spawn_file_actions_t actions;
	int status = -1, err, fd;
	pid_t pid;

	posix_spawn_file_actions_init(&actions);
	for (fd = 0; fd < 3; fd++)
		posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", fd ? O_WRONLY : O_RDONLY, 0);
	err = posix_spawnp(&pid, argv[0], &actions, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	if (err)
		return -1;
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return WIFEXITED(status) && WEXITSTATUS(status) != 127 ? WEXITSTATUS(status) : -1;
}

static void check_criu(json_t *list)
{
	struct criu_program criu;
	char *const check[] = {criu.path, "--no-default-config", "check", NULL};
	char text[128];

	/* as for a move: without what the administrator has set for other uses of it */
	unsetenv("CRIU_CONFIG_FILE");
	criu_program_look(&criu);
	snprintf(text, sizeof(text), "%s is too old for this kernel: programs with TCP sockets do not move",
		 criu.version);
	if (!*criu.version)
		add(list, "criu", "warn", "not installed",
		    "apt install criu: without it nothing can be migrated");
	else if (criu.too_old)
		add(list, "criu", "warn", text,
		    "use CRIU 4.2.1 or newer on all nodes: criu = PATH in netd.conf");
	else if (geteuid() != 0)
		add(list, "criu", "ok", "installed (run as root to try it)", "");
	else if (quiet_run(check) == 0)
		add(list, "criu", "ok", "works on this kernel", "");
	else
		add(list, "criu", "fail", "does not work on this kernel",
		    "see what `criu check` says; try a newer CRIU");
}

static void check_memory(json_t *list)
{
	bool works = soft_dirty_works();

	add(list, "memory", verdict(works, "warn"),
	    works ? "the kernel tells what changes: moved in rounds"
		  : "the kernel does not tell what changes",
	    "none is needed: a move sends all of it while the program stands still; kernels with "
	    "CONFIG_MEM_SOFT_DIRTY (Debian's) send most of it before");
}

/* Whether the kernel has a module, loaded, built in or to be loaded. */
static bool have_module(const char *name)
{
	char *const argv[] = {"modprobe", "-n", "-q", (char *)name, NULL};
	char path[128];

	snprintf(path, sizeof(path), "/sys/module/%s", name);
	return access(path, F_OK) == 0 || quiet_run(argv) == 0;
}

/* Whether the kernel lists sockets of a family and protocol (and loads what it needs for that): it says so at the end. */
static bool can_list(struct nl *nl, int family, int protocol)
{
	char buf[MNL_NLMSG_HDRLEN + 128] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);

	nlh->nlmsg_type = SOCK_DIAG_BY_FAMILY;
	nlh->nlmsg_flags = NLM_F_DUMP;
	if (family == AF_UNIX) {
		struct unix_diag_req *un = mnl_nlmsg_put_extra_header(nlh, sizeof(*un));

		un->sdiag_family = AF_UNIX;
	} else {
		struct inet_diag_req_v2 *inet = mnl_nlmsg_put_extra_header(nlh, sizeof(*inet));

		inet->sdiag_family = (uint8_t)family;
		inet->sdiag_protocol = (uint8_t)protocol;
	}
	return nl_talk(nl, nlh, NULL, NULL) == 0;
}

static void check_lists(json_t *list)
{
	static const struct {
		const char *module;
		int family, protocol;
	} lists[] = {{"tcp_diag", AF_INET, IPPROTO_TCP},
		     {"udp_diag", AF_INET, IPPROTO_UDP},
		     {"unix_diag", AF_UNIX, 0}};
	char missing[64] = "", text[160], remedy[160];
	struct nl *nl = NULL;
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
		size_t len = strlen(missing);

		if (err || !can_list(nl, lists[i].family, lists[i].protocol))
			snprintf(missing + len, sizeof(missing) - len, " %s", lists[i].module);
	}
	nl_close(nl);
	snprintf(text, sizeof(text), "sockets cannot be listed: the kernel has no%s", missing);
	snprintf(remedy, sizeof(remedy),
		 "modprobe -a%s, or use a kernel with INET_DIAG and UNIX_DIAG, as Debian's are", missing);
	add(list, "sock_diag", verdict(!*missing, "fail"), *missing ? text : "sockets can be listed", remedy);
}

static void check_modules(json_t *list, const struct core_module *core)
{
	bool tipc = have_module("tipc"), tun = access("/dev/net/tun", F_OK) == 0 || have_module("tun");

	add(list, "tipc", verdict(tipc, "warn"), tipc ? "the kernel has TIPC" : "the kernel has no TIPC",
	    "nothing to do: nodes talk TCP; for faster failure detection use a kernel with TIPC");
	check_lists(list);
	add(list, "tun", verdict(tun, "fail"),
	    tun ? "packets can be held during a move" : "no TUN/TAP device",
	    "modprobe tun, or use a kernel that has it");
	add(list, "ssi_core", verdict(core->queue && core->claims, "warn"), core->module.text,
	    core->module.remedy);
}

/* Only a machine that has chosen the netfilter data path lacks something without it. */
static void check_dip(json_t *list)
{
	char datapath[16] = "", text[600];
	struct module_look dip;
	bool works = dip_module_look(&dip);

	conf_value("datapath", datapath, sizeof(datapath));
	if (works || !strcasecmp(datapath, "netfilter")) {
		add(list, "dip", verdict(works, "fail"), dip.text, dip.remedy);
		return;
	}
	snprintf(text, sizeof(text), "no netfilter data path: %s; to have it, %s", dip.text, dip.remedy);
	add(list, "dip", "ok", text, "");
}

/* Without it all works, and is slower. */
static void check_dynstream(json_t *list)
{
	struct module_look m;
	char text[600];

	if (dynstream_module_look(&m))
		snprintf(text, sizeof(text), "%s", m.text);
	else
		snprintf(text, sizeof(text),
			 "no short circuit, no carriers in the kernel: %s; to have them, %s", m.text,
			 m.remedy);
	add(list, "dynstream", "ok", text, "");
}

/* Where the list of LSMs cannot be read, netd finds out (`netctl status -j`, listen). */
static void check_listen(json_t *list, const struct core_module *core)
{
	bool works, lsm;
	char line[256];

	read_line("/sys/kernel/security/lsm", line, sizeof(line));
	lsm = !*line || strstr(line, "bpf");
	works = core->queue && core->claims && lsm;
	add(list, "listen", verdict(works, "warn"),
	    works ? "a program that listens waits for the cluster's answer"
		  : "a program that listens does not wait: who loses a race loses his socket, later",
	    lsm ? "see ssi_core above" : "boot with lsm=...,bpf: the kernel runs no BPF LSM programs");
}

static void check_log(json_t *list)
{
	struct log_disk d;

	log_disk_look(&d);
	add(list, "log", verdict(d.files, "warn"), d.files_text, d.files_remedy);
	add(list, "aio", verdict(d.requests, "fail"), d.requests_text, d.requests_remedy);
}

/* The last word of firewalld's configuration, which has none for what is not there. */
static bool firewalld_filters_paths(void)
{
	FILE *f = fopen("/etc/firewalld/firewalld.conf", "re");
	char line[256], value[32] = "strict", other[32];

	while (f && fgets(line, sizeof(line), f))
		if (sscanf(line, "IPv6_rpfilter = %31s", other) == 1)
			strcpy(value, other);
	if (f)
		fclose(f);
	return strcasecmp(value, "no") && strcasecmp(value, "false");
}

/* What this node's programs send to a cluster address comes in from outside with the node's own address. */
static void check_firewalld(json_t *list)
{
	char *const state[] = {"firewall-cmd", "--state", NULL};
	bool drops;

	if (access("/etc/firewalld", F_OK) || quiet_run(state) != 0)
		return;
	drops = firewalld_filters_paths();
	add(list, "firewalld", verdict(!drops, "warn"),
	    drops ? "drops what this node's programs send to cluster addresses of IPv6 (IPv6_rpfilter)"
		  : "has no filter of reverse paths",
	    "with a cluster address of IPv6: IPv6_rpfilter=no in /etc/firewalld/firewalld.conf, then "
	    "systemctl restart firewalld");
}

static void check_netd(json_t *list)
{
	struct jsonline j;
	int r = netdclient_open(&j);

	if (r == 0)
		jsonline_close(&j);
	add(list, "netd", verdict(r == 0, "warn"),
	    r == 0	   ? "running"
	    : r == -EACCES ? "no access"
			   : "not running",
	    r == -EACCES ? "run this as root, or join the group netssi" : "systemctl enable --now netd");
}

/* modprobe and modinfo are not on the path of everybody. */
static void find_tools(void)
{
	char path[4096];

	snprintf(path, sizeof(path), "%s:/usr/sbin:/sbin", getenv("PATH") ?: "/usr/bin:/bin");
	setenv("PATH", path, 1);
}

static int run_check(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"", "ok", TABLE_STATE, NULL},
		{"WHAT", "what", TABLE_BOLD, NULL},
		{"HERE", "text", 0, NULL},
		{"REMEDY", "remedy", TABLE_HIDE, NULL},
	};
	json_t *list = json_array(), *o;
	struct core_module core;
	bool failed = false;
	size_t i;

	find_tools();
	check_kernel(list);
	check_mounts(list);
	check_lockdown(list);
	check_criu(list);
	check_memory(list);
	core_module_look(&core);
	check_modules(list, &core);
	check_listen(list, &core);
	check_dip(list);
	check_dynstream(list);
	check_log(list);
	check_firewalld(list);
	check_netd(list);
	json_array_foreach(list, i, o) failed |= !strcmp(json_string_value(json_object_get(o, "ok")), "fail");
	if (!netctl_json(c, list))
		table_print(stdout, list, columns, N_COLUMNS(columns));
	json_decref(list);
	return failed ? EXIT_FAILED : EXIT_OK;
}

const struct netctl_command cmd_check = {
	.name = "check",
	.summary = "what this machine has of what netssi needs, with a remedy each",
	.run = run_check,
};
