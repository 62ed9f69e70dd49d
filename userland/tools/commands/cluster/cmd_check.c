/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netctl check: test this machine for netssi's requirements and suggest a remedy for each problem. It works
 * without netd.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/inet_diag.h>
#include <linux/magic.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/kernel/net/nl.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/system/run_parts.h"
#include "userland/lib/kernel/soft_dirty.h"
#include "userland/lib/kernel/write_tracking.h"
#include "userland/lib/kernel/net/tcx.h"
#include "userland/lib/kernel/storage/drbd_driver.h"
#include "userland/lib/kernel/tested_kernel.h"
#include "userland/lib/util/system/conf_value.h"
#include "userland/lib/kernel/net/vip_routes.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/tools/host/core_module.h"
#include "userland/lib/proto/supervisor/fastpath_probe.h"
#include "userland/lib/kernel/lsm.h"
#include "userland/lib/util/system/installed.h"
#include "userland/tools/host/criu_program.h"
#include "userland/tools/host/log_disk.h"
#include "userland/tools/host/nat_rules.h"
#include "userland/tools/netctl.h"

static void add(json_t *list, const char *what, const char *ok, const char *text, const char *remedy)
{
	bool fine = !strcmp(ok, "ok");

	json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s}", "what", what, "ok", ok, "text", text,
					      "remedy", fine ? "" : remedy));
}

/* Return "ok", or the severity `bad` if the check failed. */
static const char *verdict(bool ok, const char *bad)
{
	return ok ? "ok" : bad;
}

/* Distributions backport features, so the release counts only if the features are not probed. */
static void check_kernel(json_t *list, bool probed)
{
	bool btf = access("/sys/kernel/btf/vmlinux", R_OK) == 0;
	struct utsname u;

	uname(&u);
	add(list, "kernel", verdict(probed || strverscmp(u.release, "6.1") >= 0, "fail"), u.release,
	    "use Linux 6.1 or later, or probe for backports by running `netctl check` as root");
	add(list, "btf", verdict(btf, "fail"),
	    btf ? "the kernel has BTF type information" : "no /sys/kernel/btf/vmlinux",
	    "use a kernel with CONFIG_DEBUG_INFO_BTF");
}

/* See bpf_probe.c. */
static void check_bpf(json_t *list)
{
	char line[256], name[32], ok[8], loss[192], text[256], remedy[PATH_MAX + 64];
	const char *probe = installed_helper("ssi-bpf-probe");
	size_t before = json_array_size(list);
	FILE *f;

	if (geteuid() != 0) {
		add(list, "bpf", "warn", "the BPF programs were not tested", "run this as root");
		return;
	}
	snprintf(remedy, sizeof(remedy), "use a newer kernel; `%s` prints the reason", probe);
	setenv("NETSSI_PROBE", probe, 1);
	f = popen("exec \"$NETSSI_PROBE\" 2>/dev/null", "re");
	while (f && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%31s %7s %191[^\n]", name, ok, loss) != 3)
			continue;
		snprintf(text, sizeof(text), "%s does not load, so %s", name, loss);
		add(list, "bpf", ok, text, remedy);
	}
	if (!f || pclose(f) != 0)
		add(list, "bpf", "fail", "ssi-bpf-probe is missing or has failed", "reinstall netssi");
	else if (json_array_size(list) == before)
		add(list, "bpf", "ok", "all BPF programs load", "");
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

	add(list, "bpffs", verdict(bpf, "warn"),
	    bpf ? "mounted at /sys/fs/bpf" : "not mounted at /sys/fs/bpf",
	    "run `mount -t bpf bpf /sys/fs/bpf` (netd also does this)");
	add(list, "cgroup2", verdict(cgroup, "warn"), cgroup ? "mounted" : "not mounted",
	    "boot without systemd.unified_cgroup_hierarchy=0");
}

/* Read the first line of a small file, or "" on failure. */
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
	strict = strstr(line, "[confidentiality]") != nullptr;
	add(list, "lockdown", verdict(!strict, "fail"), *line ? line : "none",
	    "boot without lockdown=confidentiality, which prevents BPF programs from reading "
	    "kernel memory");
}

static void check_capabilities(json_t *list)
{
	if (prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE) == 0)
		add(list, "caps", "warn",
		    "root lacks CAP_SYS_RESOURCE, so no application can exceed netd's resource limits",
		    "give that capability to this machine or container");
}

static void check_bpf_lsm(json_t *list)
{
	char active[256], remedy[320];
	bool works = lsm_runs_bpf();

	read_line(LSM_LIST, active, sizeof(active));
	snprintf(remedy, sizeof(remedy), "optional: boot with lsm=%s,bpf", *active ? active : "...");
	add(list, "lsm", verdict(works, "warn"),
	    works ? "the BPF security module is active"
		  : "the BPF security module is off, so only file permissions separate the UNIX sockets of "
		    "different home nodes",
	    remedy);
}

static void check_selinux(json_t *list)
{
	char enforce[8];

	read_line("/sys/fs/selinux/enforce", enforce, sizeof(enforce));
	if (*enforce)
		add(list, "selinux", verdict(*enforce == '0', "warn"),
		    *enforce == '0' ? "permissive"
				    : "enforcing, which is untested: netssi has no policy of its own, so a "
				      "server may not enter its "
				      "usual domain. These checks ran in your domain, and the policy may "
				      "deny more to netd and CRIU",
		    "migrate a test application, and look for denials with `ausearch -m avc -ts recent`");
}

static void check_pressure(json_t *list)
{
	char line[128];

	read_line("/proc/pressure/cpu", line, sizeof(line));
	add(list, "psi", verdict(*line, "warn"),
	    *line ? "the kernel measures pressure"
		  : "pressure is shown as 0, and balancing underestimates the demand on a saturated node",
	    "optional: boot with psi=1");
}

/* Run a program with its output discarded. Returns its exit status, or -1 if it cannot be run. */
static int quiet_run(char *const argv[])
{
	const int status = child_run_silently((const char *const *)argv);

	return status >= 0 && WIFEXITED(status) && WEXITSTATUS(status) != 127 ? WEXITSTATUS(status) : -1;
}

static void check_hooks_and_fast_path(json_t *list, char *criu)
{
	char *const test[] = {"ssi-run", FASTPATH_PROBE_OPTION, criu, nullptr};
	const int status = quiet_run(test);
	char remedy[PATH_MAX + 64];

	snprintf(remedy, sizeof(remedy), "run `ssi-run " FASTPATH_PROBE_OPTION " %s` for the reason", criu);
	if (status == PROBE_LACKS_HOOKS) {
		add(list, "criu", "fail", "does not run netssi's hooks, so migrations and checkpoints fail",
		    remedy);
		return;
	}
	add(list, "criu", "ok", "works on this kernel", "");
	if (status == 0)
		add(list, "fastpath", "ok", "works with this CRIU", "");
	else
		add(list, "fastpath", "warn", "does not work, so migrations with many connections are slow",
		    remedy);
}

/* The trial helps the operator to decide whether to allow this version. */
static void check_untested_criu(json_t *list, struct criu_program *criu)
{
	char *const test[] = {"ssi-run", HOOKS_PROBE_OPTION, criu->path, nullptr};
	const bool permitted = criu_version_is_permitted(criu->version), is_tried = geteuid() == 0;
	const bool fails = is_tried && quiet_run(test) != 0;
	char text[256], remedy[400];

	snprintf(text, sizeof(text), "%s is newer than the tested " CRIU_NEWEST_TESTED ", %s; %s",
		 criu->version,
		 permitted ? "but netd.conf allows it"
			   : "so this node refuses migrations, checkpoints and shadows",
		 !is_tried ? "run this as root to try it"
		 : fails   ? "netssi's hooks do not work with it"
			   : "netssi's hooks work on a small process");
	if (fails)
		snprintf(remedy, sizeof(remedy),
			 "install CRIU " CRIU_NEWEST_TESTED "; `ssi-run " HOOKS_PROBE_OPTION
			 " %s` prints the reason",
			 criu->path);
	else if (permitted)
		snprintf(remedy, sizeof(remedy),
			 "migrate a test copy of each application, and check its state");
	else
		snprintf(remedy, sizeof(remedy), CRIU_UNTESTED_REMEDY, criu->version);
	add(list, "criu", fails ? "fail" : "warn", text, remedy);
}

/* `criu check` also requires features that netssi does not use, such as a writable /proc/sys. */
static void check_doubtful_criu(json_t *list, char *criu, const char *remedy)
{
	char *const test[] = {"ssi-run", FASTPATH_PROBE_OPTION, criu, nullptr};

	if (quiet_run(test) == 0)
		add(list, "criu", "warn", "fails its own check, but restores a small process", remedy);
	else
		add(list, "criu", "fail", "does not work on this kernel", remedy);
}

static void check_criu(json_t *list)
{
	struct criu_program criu;
	char *const check[] = {criu.path, "--no-default-config", "check", nullptr};
	char text[128], remedy[320];

	/* Ignore the administrator's CRIU configuration, as a migration does. */
	unsetenv("CRIU_CONFIG_FILE");
	criu_program_probe(&criu);
	snprintf(text, sizeof(text),
		 "%s is too old for this kernel: programs with TCP sockets cannot be migrated", criu.version);
	if (*criu.version)
		snprintf(remedy, sizeof(remedy), "run `%s check` for details, or try a newer CRIU",
			 criu.path);
	else
		snprintf(remedy, sizeof(remedy), "run `%s criu`; migration requires it", install_command());
	if (!*criu.version)
		add(list, "criu", "warn", "not installed", remedy);
	else if (criu.too_old)
		add(list, "criu", "warn", text,
		    "use the bundle, or install CRIU " CRIU_NEWEST_TESTED
		    " and set criu = PATH in netd.conf");
	else if (criu.untested)
		check_untested_criu(list, &criu);
	else if (geteuid() != 0)
		add(list, "criu", "ok", "installed (run as root to test it)", "");
	else if (quiet_run(check) != 0)
		check_doubtful_criu(list, criu.path, remedy);
	else
		check_hooks_and_fast_path(list, criu.path);
}

static void check_memory(json_t *list)
{
	static const char *const text[2][2] = {
		{"the kernel does not track dirty pages", "the kernel tracks only private memory, so "
							  "migration copies shared memory during the freeze"},
		{"the kernel tracks only large mappings, so migration copies small ones during the freeze",
		 "the kernel tracks writes, so migration copies memory before the freeze"},
	};
	const bool writes = write_tracking_works(), soft_dirty = soft_dirty_works();

	add(list, "memory", verdict(writes || soft_dirty, "warn"), text[writes][soft_dirty],
	    "optional: use Linux 6.11 or later with CONFIG_USERFAULTFD; without it, "
	    "migration copies all memory while the program is frozen");
}

/* Return true if a kernel module is loaded, built in or loadable. */
static bool have_module(const char *name)
{
	char *const argv[] = {"modprobe", "-n", "-q", (char *)name, nullptr};
	char path[128];

	snprintf(path, sizeof(path), "/sys/module/%s", name);
	return access(path, F_OK) == 0 || quiet_run(argv) == 0;
}

/*
 * Return true if sock_diag can dump this family and protocol. The request autoloads the diag module, and an
 * error is reported at the end of the dump.
 */
static bool can_list(struct nl *nl, int family, int protocol)
{
	struct inet_diag_req_v2 inet = {.sdiag_family = (uint8_t)family, .sdiag_protocol = (uint8_t)protocol};
	struct sock_diag_request request;

	if (family == AF_UNIX)
		sock_diag_unix(&request, NLM_F_DUMP, (struct unix_diag_req){0});
	else
		sock_diag_inet(&request, NLM_F_DUMP, inet);
	return nl_talk(nl, &request.header, nullptr, nullptr) == 0;
}

static void check_sock_diag(json_t *list)
{
	static const struct {
		const char *module;
		int family, protocol;
	} lists[] = {{"tcp_diag", AF_INET, IPPROTO_TCP},
		     {"udp_diag", AF_INET, IPPROTO_UDP},
		     {"unix_diag", AF_UNIX, 0}};
	char missing[64] = "", text[160], remedy[160];
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
		size_t len = strlen(missing);

		if (err || !can_list(nl, lists[i].family, lists[i].protocol))
			snprintf(missing + len, sizeof(missing) - len, " %s", lists[i].module);
	}
	nl_close(nl);
	snprintf(text, sizeof(text), "sockets cannot be listed: the kernel has no%s", missing);
	snprintf(remedy, sizeof(remedy), "run `modprobe -a%s`, or use a kernel with INET_DIAG and UNIX_DIAG",
		 missing);
	add(list, "sock_diag", verdict(!*missing, "fail"), *missing ? text : "sockets can be listed", remedy);
}

static void check_modules(json_t *list, const struct core_module *core)
{
	_close_ int tipc_socket = socket(AF_TIPC, SOCK_RDM | SOCK_CLOEXEC, 0);
	bool tipc = tipc_socket >= 0, tun = access("/dev/net/tun", F_OK) == 0 || have_module("tun");

	add(list, "tipc", verdict(tipc, "warn"), tipc ? "the kernel has TIPC" : "the kernel has no TIPC",
	    "optional: nodes use TCP instead; a kernel with TIPC detects node failures faster");
	check_sock_diag(list);
	add(list, "tun", verdict(tun, "fail"),
	    tun ? "packets can be queued during a migration" : "no TUN/TAP device",
	    "run `modprobe tun`, or use a kernel with TUN/TAP support");
	add(list, "ssi_core", verdict(core->queue && core->claims, "warn"), core->module.text,
	    core->module.remedy);
}

/* Warn about an optional module that cannot be loaded. `feature` says what is unavailable without it. */
static void add_missing(json_t *list, const struct module_look *m, const char *feature)
{
	char remedy[600];

	snprintf(remedy, sizeof(remedy), "optional: to use %s, %s", feature, m->remedy);
	add(list, m->name, "warn", m->text, remedy);
}

/* A missing dip module is an error only if netd.conf selects the netfilter data path. */
static void check_dip(json_t *list)
{
	char datapath[16] = "";
	struct module_look dip;
	bool works = dip_module_probe(&dip);

	conf_value("datapath", datapath, sizeof(datapath));
	if (works || !strcasecmp(datapath, "netfilter"))
		add(list, "dip", verdict(works, "fail"), dip.text, dip.remedy);
	else
		add_missing(list, &dip, "the netfilter data path");
}

static void check_dynstream(json_t *list)
{
	struct module_look m;

	if (!dynstream_module_probe(&m))
		add_missing(list, &m, "the TCP bypass and the in-kernel stream relay");
	else if (kernel_permits_tcp_internals())
		add(list, "dynstream", "ok", m.text, "");
	else
		add(list, "dynstream", "warn", "the TCP bypass is off on this kernel", "see tcp above");
}

#define UNTESTED_KERNEL "the kernel is newer than the tested Linux " KERNEL_NEWEST_TESTED
#define TCP_INTERNALS	"the TCP bypass and the migration of connections by ssi_core"

static void check_tcp_internals(json_t *list)
{
	if (!kernel_is_untested())
		return;
	if (kernel_permits_tcp_internals())
		add(list, "tcp", "warn", UNTESTED_KERNEL ", but netd.conf permits " TCP_INTERNALS,
		    "if connections stall or fail, remove untested_kernel from netd.conf and reboot");
	else
		add(list, "tcp", "warn",
		    UNTESTED_KERNEL ", so " TCP_INTERNALS " are off, because they depend on TCP's internals",
		    "optional: upgrade netssi, or set untested_kernel = yes in netd.conf and restart netd");
}

static void check_listen(json_t *list, const struct core_module *core)
{
	bool module = core->queue && core->claims, works = module && lsm_runs_bpf();

	add(list, "listen", verdict(works, "warn"),
	    works ? "listen() waits until the cluster grants the port"
		  : "a UDP bind(), and listen() with --calls all, do not wait for the cluster: the loser "
		    "of a race for a port is ended later",
	    module ? "see lsm above" : "see ssi_core above");
}

static void check_log(json_t *list)
{
	struct log_disk d;

	log_disk_probe(&d);
	add(list, "log", verdict(d.files, "warn"), d.files_text, d.files_remedy);
	add(list, "aio", verdict(d.requests, "fail"), d.requests_text, d.requests_remedy);
}

/*
 * Return true if firewalld's IPv6_rpfilter is enabled. The last assignment in the file counts, and the
 * default is "strict".
 */
static bool firewalld_has_rpfilter(void)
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

/*
 * Packets from local programs to a VIP arrive on the interface with the node's own source address, so a
 * reverse-path filter drops them.
 */
static void check_firewalld(json_t *list)
{
	char *const state[] = {"firewall-cmd", "--state", nullptr};
	bool drops;

	if (access("/etc/firewalld", F_OK) || quiet_run(state) != 0)
		return;
	drops = firewalld_has_rpfilter();
	add(list, "firewalld", verdict(!drops, "warn"),
	    drops ? "IPv6_rpfilter drops packets from local programs to IPv6 VIPs"
		  : "reverse-path filtering is off",
	    "to use an IPv6 VIP, set IPv6_rpfilter=no in /etc/firewalld/firewalld.conf and run "
	    "`systemctl restart firewalld`");
}

#define NETD_WAIT_MS 10000

/* Returns the result of a command, which is empty if netd does not answer. */
static json_t *ask_netd(const char *command)
{
	json_auto_t *request = netdclient_request(command, nullptr), *answer = nullptr;
	json_t *rows = json_array();
	struct jsonline j;

	if (netdclient_open(&j))
		return rows;
	if (jsonline_send(&j, request, nullptr, 0) == 0 &&
	    poll(&(struct pollfd){j.fd, POLLIN}, 1, NETD_WAIT_MS) > 0 && jsonline_recv(&j, &answer) > 0)
		json_array_extend(rows, json_object_get(answer, "result"));
	jsonline_close(&j);
	return rows;
}

struct nat_search {
	json_t *list;
	const char *vip;
};

static void add_nat_rule(void *arg, const struct nat_rule *rule)
{
	const struct nat_search *s = arg;
	char text[1024], remedy[512];

	snprintf(text, sizeof(text),
		 "the %s rule with handle %llu in chain %s of table %s %s can match the VIP %s: %s",
		 rule->action, (unsigned long long)rule->handle, rule->chain, rule->family, rule->table,
		 s->vip,
		 rule->is_outgoing ? "outgoing TCP connections then block a migration, and UDP flows change "
				     "their address in one"
				   : "its clients reach only the node that answers for the original port, "
				     "and do not follow a migration");
	snprintf(remedy, sizeof(remedy),
		 "%sexclude the VIP from the rule; `nft -a list table %s %s` shows it",
		 rule->is_outgoing ? "" : "let the application listen on the original port, and ",
		 rule->family, rule->table);
	add(s->list, "nat", "warn", text, remedy);
}

/* NAT needs conntrack. Without it, the query would only load nf_tables. */
static void check_nat(json_t *list)
{
	json_auto_t *vips = geteuid() || access("/proc/sys/net/netfilter/nf_conntrack_count", F_OK)
				    ? nullptr
				    : ask_netd("vips");
	json_t *vip;
	size_t i;

	json_array_foreach(vips, i, vip)
	{
		struct nat_search s = {list, field_text(vip, "addr")};
		const char *dev = field_text(vip, "dev"); /* it can be a list for several nodes */

		nat_rules_for_vip(s.vip, if_nametoindex(dev) ? dev : "", add_nat_rule, &s);
	}
}

/* The data path attaches first, but other software can do the same later. */
static void check_tc(json_t *list)
{
	struct if_nameindex *all = if_nameindex();
	char name[TCX_NAME_SIZE], text[160];

	for (struct if_nameindex *i = all; i && i->if_index; i++) {
		unsigned int id = tcx_ahead((int)i->if_index, false, name)
					  ?: tcx_ahead((int)i->if_index, true, name);

		if (!id)
			continue;
		snprintf(text, sizeof(text), "the BPF program %s (ID %u) runs before the data path on %s",
			 name, id, i->if_name);
		add(list, "tc", "warn", text,
		    "unless it passes all packets to the next program, run `systemctl restart netd`");
	}
	if (all)
		if_freenameindex(all);
}

static void check_programs(json_t *list, const char *what, const char *dir)
{
	struct skipped_part part;

	if (run_parts_skipped(dir, &part))
		add(list, what, "warn", part.text, part.remedy);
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

static void add_driver(json_t *list, const char *node, const char *line)
{
	char text[DRBD_DRIVER_WARNING_SIZE];

	drbd_driver_warning(node, line, text);
	add(list, "volumes", "warn", text, DRBD_DRIVER_REMEDY);
}

/* Another node's driver can hold the only current copy of a volume that this node uses. */
static void check_other_drivers(json_t *list)
{
	json_auto_t *result = ask_netd("status");
	json_t *status = json_array_get(result, 0), *row;
	size_t i;

	json_array_foreach(json_object_get(status, "untested_drbd"), i, row)
	{
		if (!field_equals(row, "node", field_text(status, "node")))
			add_driver(list, field_text(row, "node"), field_text(row, "driver"));
	}
}

static bool has_routed_vip(void)
{
	json_auto_t *vips = ask_netd("vips");
	json_t *vip;
	size_t i;

	json_array_foreach(vips, i, vip)
	{
		if (!strcmp(field_text(vip, "mode"), "routed"))
			return true;
	}
	return false;
}

/* Returns the name of a running routing daemon, or NULL. FRR's zebra alone announces nothing. */
static const char *find_routing_daemon(void)
{
	static const char *const daemons[] = {"bird", "bgpd", "ospfd", "ospf6d", "isisd", "gobgpd", "exabgp"};
	char path[PATH_MAX], name[32];

	proc_each_process(e) {
		snprintf(path, sizeof(path), "/proc/%s/comm", e.name);
		read_line(path, name, sizeof(name));
		for (size_t i = 0; i < ARRAY_SIZE(daemons); i++)
			if (!strcmp(name, daemons[i]))
				return daemons[i];
	}
	return nullptr;
}

static void check_routing(json_t *list)
{
	const char *daemon;
	char text[128];

	if (!has_routed_vip())
		return;
	daemon = find_routing_daemon();
	if (daemon)
		snprintf(text, sizeof(text), "%s is running", daemon);
	else
		snprintf(text, sizeof(text),
			 "no routing daemon runs, so nothing announces the VIPs in table %d",
			 VIP_ROUTES_TABLE);
	add(list, "routing", verdict(daemon, "warn"), text,
	    "start BIRD or FRR with the configuration in /usr/share/doc/netssi/examples");
}

static void check_volumes(json_t *list)
{
	FILE *f = geteuid() == 0 ? popen("ssi-volume --check 2>&1", "re") : nullptr;
	char why[200] = "", text[256];
	struct drbd_driver driver;
	bool fails = false;

	if (f) {
		fscanf(f, "%199[^\n]", why);
		fails = pclose(f) != 0;
	}
	snprintf(text, sizeof(text), "this node cannot hold a copy of a volume: %s", why);
	driver = drbd_driver_read(); /* ssi-volume has loaded the module */
	if (fails)
		add(list, "volumes", "warn", text,
		    "to use volumes, install drbd-utils, e2fsprogs and a kernel with DRBD 8.4");
	else if (driver.kind == DRBD_DRIVER_UNTESTED || driver.kind == DRBD_DRIVER_INCOMPATIBLE)
		add_driver(list, "this node", driver.line);
	else if (geteuid() == 0)
		add(list, "volumes", "ok", "DRBD and its tools are available", "");
	check_other_drivers(list);
}

/* Add the sbin directories to PATH, so that modprobe and modinfo are found for all users. */
static void find_tools(void)
{
	char path[4096];

	snprintf(path, sizeof(path), "%s:/usr/sbin:/sbin", getenv("PATH") ?: "/usr/bin:/bin");
	setenv("PATH", path, 1);
}

/* ---- output ---- */

#define TEXT_COLUMN 17	/* the verdict and the name of the check come before it */
#define WIDTH_MIN   40	/* a narrower terminal wraps the lines itself */
#define WIDTH_MAX   100 /* also used if the output is not a terminal */

/* Print text that starts at TEXT_COLUMN, and wrap it between words. */
static void print_wrapped(const char *text)
{
	size_t room = MAX(WIDTH_MIN, MIN(print_width() ?: WIDTH_MAX, WIDTH_MAX)) - TEXT_COLUMN;

	while (strlen(text) > room) {
		const char *gap = memrchr(text, ' ', room + 1) ?: strchr(text, ' ');

		if (!gap)
			break;
		printf("%.*s\n%*s", (int)(gap - text), text, TEXT_COLUMN, "");
		text = gap + 1;
	}
	printf("%s\n", text);
}

static void print_check(json_t *o)
{
	const char *what, *ok, *text, *remedy;

	if (json_unpack(o, "{ss ss ss ss}", "what", &what, "ok", &ok, "text", &text, "remedy", &remedy))
		return;
	printf("%s%-4s%s  %s%-9s%s  ", print_on(print_state_style(ok)), ok, print_off(print_state_style(ok)),
	       print_on(PRINT_BOLD), what, print_off(PRINT_BOLD));
	print_wrapped(text);
	if (!*remedy)
		return;
	printf("%*s", TEXT_COLUMN, "remedy:  ");
	print_wrapped(remedy);
}

static int run_check(struct netctl *c)
{
	json_t *list = json_array(), *o;
	struct core_module core;
	bool failed = false;
	size_t i;

	find_tools();
	check_kernel(list, geteuid() == 0 && !netctl_option(c, "no-bpf"));
	check_mounts(list);
	check_lockdown(list);
	check_capabilities(list);
	if (!netctl_option(c, "no-bpf"))
		check_bpf(list);
	check_bpf_lsm(list);
	check_selinux(list);
	check_pressure(list);
	check_criu(list);
	check_memory(list);
	core_module_probe(&core);
	check_modules(list, &core);
	check_listen(list, &core);
	check_dip(list);
	check_tcp_internals(list);
	check_dynstream(list);
	check_log(list);
	check_firewalld(list);
	check_nat(list);
	check_tc(list);
	check_programs(list, "hooks", "/etc/netssi/takeover.d");
	check_programs(list, "probes", "/etc/netssi/probe.d");
	check_volumes(list);
	check_netd(list);
	check_routing(list);
	json_array_foreach(list, i, o) failed |= !strcmp(field_string(o, "ok"), "fail");
	if (!netctl_json(c, list))
		json_array_foreach(list, i, o) print_check(o);
	json_decref(list);
	return failed ? EXIT_FAILED : EXIT_OK;
}

const struct netctl_command cmd_check = {
	.name = "check",
	.summary = "check this machine for netssi's requirements and suggest remedies",
	.options = {{"no-bpf", .help = "do not load the BPF programs, which needs root and takes seconds; "
				       "require Linux 6.1 instead"}},
	.run = run_check,
};
