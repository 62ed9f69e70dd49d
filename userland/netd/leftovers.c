// SPDX-License-Identifier: GPL-2.0
/*
 * netd --cleanup: removes the kernel state of a netd that will not be restarted. That state is identified
 * by the pinned BPF maps, by the protocol number of netd's routes and by the markers in undo.h. Cleanup
 * needs neither a cluster nor a clean shutdown of netd.
 */
#include "leftovers.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "paths.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/lib/kernel/net/vip_routes.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/bpf/kept_programs.h"
#include "userland/lib/bpf/network/loopback.h"
#include "userland/lib/proto/relay/away_ports.h"
#include "userland/lib/proto/relay/socket_names.h"
#include "userland/lib/proto/formats/fence_record.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/bpf/dip_module.h"
#include "userland/netd/system/hold/hold.h"
#include "userland/netd/system/modules.h"
#include "userland/netd/system/vip/source_reserved.h"
#include "userland/netd/system/vip/source_route.h"
#include "userland/netd/system/vip/tunnel.h"
#include "userland/netd/system/net/undo.h"
#include "userland/netd/system/vip/gateway_nft.h"
#include "userland/netd/system/vip/vip_rules.h"
#include "userland/netd/peers/transport/transport_bearer.h"
#include "userland/lib/proto/volume.h"

#define MODULE_NOTICE_MS 2000
#define MODULE_WAIT_MS	 30000
#define FENCE_EXIT_TRIES 1000 /* of 10 ms each */

static bool failed;

__attribute__((format(printf, 2, 3))) static void report(int err, const char *fmt, ...)
{
	char what[512];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	if (err < 0)
		fprintf(stderr, "netd: cannot remove %s: %s\n", what, strerror(-err));
	else
		printf("removed: %s\n", what);
	failed |= err < 0;
}

/*
 * Only test connect(): a netd stopped by a signal does not reply, but its socket still accepts connections.
 */
static bool netd_is_running(void)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", netdclient_path());
	return fd >= 0 && (!connect(fd, (struct sockaddr *)&sa, sizeof(sa)) || errno == EAGAIN);
}

/* ---- network ---------------------------------------------------------------- */
/* Interface address filters carry no protocol number, so they are looked up in the BPF tables. */
static void remove_filters(struct rtnl *r)
{
	struct dip_bpf *bpf = nullptr;
	struct dip_vip v;

	if (dip_bpf_open_tables_readonly(&bpf, nullptr))
		return;
	for (unsigned int i = 0; i < DIP_VIPS_MAX; i++) {
		struct ipaddr addr;

		if (dip_vip_get_by_index(dip_bpf_get_tables(bpf), i, &v))
			continue;
		addr = ipaddr_of(v.family, &v.addr);
		report(rtnl_add_or_del_mac_filter(r, false, (int)v.ifindex, v.mac), "VIP %s",
		       ipaddr_text(&addr));
	}
	dip_bpf_close(bpf);
}

static void remove_network(void)
{
	struct rtnl *r = nullptr;
	int n = rtnl_open(&r);

	if (n < 0) {
		report(n, "the routes");
		return;
	}
	n = vip_routes_set(nullptr, 0);
	if (n)
		report(n, "the routes of the routed VIPs");
	remove_filters(r);
	n = uplinks_remove_anchor(r);
	if (n)
		report(n, "interface " UPLINKS_ANCHOR);
	n = tunnel_remove(r);
	if (n)
		report(n, "interface " TUNNEL_DEVICE);
	undo_all(r);
	n = source_route_clear(r);
	if (n)
		report(n, "%d routes and rules that make a VIP the source address", n);
	n = source_reserved_restore();
	if (n)
		report(n, "source ports of other nodes in net.ipv4.ip_local_reserved_ports");
	n = rtnl_purge_own_objects(r, nullptr, nullptr);
	if (n)
		report(n, "%d addresses, routes and neighbours", n);
	n = vip_rules_set(r, nullptr, 0);
	if (n < 0)
		report(n, "the routing rules");
	if (gateway_nft_count() > 0)
		report(gateway_nft_set(nullptr, 0), "the nftables table " GATEWAY_TABLE);
	rtnl_close(r);
}

static void remove_tables(void)
{
	int err = dip_module_detach_device(0);

	if (err)
		report(err, "the netfilter hooks of the dip module");
	if (access(NETD_BPF_DIR, F_OK))
		return;
	err = dip_bpf_detach_and_unpin_all(nullptr);
	report(err, "the pinned BPF maps and programs in " NETD_BPF_DIR);
}

static void remove_kept_programs(void)
{
	int n = kept_programs_remove();

	if (n)
		report(n, "the BPF programs that migrations have pinned");
}

/* Removes only empty cgroups. A running application keeps its cgroup. */
static void remove_cgroup(const char *dir, int depth)
{
	_closedir_ DIR *d = opendir(dir);
	struct dirent *e;
	char sub[PATH_MAX];

	while (d && depth && (e = readdir(d))) {
		if (e->d_type != DT_DIR || e->d_name[0] == '.')
			continue;
		snprintf(sub, sizeof(sub), "%s/%s", dir, e->d_name);
		remove_cgroup(sub, depth - 1);
	}
	if (!d)
		return;
	if (!rmdir(dir)) {
		report(0, "cgroup %s", dir);
		return;
	}
	failed = true;
	fprintf(stderr,
		"netd: cgroup %s is still in use; terminate its processes (`cat %s/cgroup.procs`), "
		"then try again\n",
		dir, dir);
}

/* Applications that still exist stay fenced, because other nodes may replace them. */
static void stop_fence(const char *slice)
{
	struct fence_file f;

	if (access(FENCE_RECORD, F_OK) || cgroup_shows(slice, "cgroup.events", "populated 1") ||
	    fence_file_open(&f, FENCE_NETD) < 0)
		return;
	fence_set_deadline(f.record, FENCE_NO_DEADLINE);
	for (int i = 0; i < FENCE_EXIT_TRIES && fence_party_pid(&f, FENCE_GUARD); i++)
		usleep(10000);
	if (fence_party_pid(&f, FENCE_GUARD))
		report(-ETIMEDOUT, "ssi-fence");
	else
		unlink(FENCE_RECORD);
}

static void remove_cgroups(void)
{
	const char *root = cgroup_root();
	char dir[PATH_MAX + 16];

	if (!root)
		return;
	snprintf(dir, sizeof(dir), "%s/" NETD_CGROUP, root);
	stop_fence(dir);
	remove_cgroup(dir, 4);
}

/* ---- modules, files --------------------------------------------------------------- */
static int delete_module(const char *name)
{
	const int err = kernel_module_unload(name, MODULE_NOTICE_MS);

	if (err != -EAGAIN)
		return err;
	fprintf(stderr, "netd: waiting for the kernel to release module %s ...\n", name);
	return kernel_module_unload(name, MODULE_WAIT_MS);
}

/* The rules belong to the operator, and have no effect without the hooks. */
static void remove_dip(void)
{
	const int err = kernel_module_unload("dip", MODULE_NOTICE_MS);

	if (err == -EAGAIN && dip_module_list_attached_devices(SSI_DIP_INTERFACE, &(int){0}, 1) == 0)
		fputs("netd: the module dip stays loaded while iptables rules with -j DIP exist; if you "
		      "uninstall "
		      "netssi, also delete them from the saved ruleset, which would fail to load\n",
		      stderr);
	else
		report(err, "module dip");
}

static void remove_modules(void)
{
	static const char *const modules[] = {"dynstream", "ssi_core"};
	char path[64];

	if (dip_module_is_loaded())
		remove_dip();
	for (size_t i = 0; i < ARRAY_SIZE(modules); i++) {
		snprintf(path, sizeof(path), "/sys/module/%s", modules[i]);
		if (!access(path, F_OK))
			report(delete_module(modules[i]), "module %s", modules[i]);
	}
}

/* Migration images use up memory (tmpfs), and stale sockets would be mistaken for supervisors. */
static void remove_files(const char *dir, bool dead_sockets)
{
	dir_each(e, opendir(dir)) {
		struct sockaddr_un sa = {.sun_family = AF_UNIX};
		_close_ int fd = -1;
		char path[PATH_MAX];

		snprintf(path, sizeof(path), "%s/%s", dir, e.name);
		if (e.type == DT_DIR && !dead_sockets)
			remove_files(path, false);
		fd = dead_sockets ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
		snprintf(sa.sun_path, sizeof(sa.sun_path), "%.100s", path);
		if (fd < 0 || (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) && errno == ECONNREFUSED))
			remove(path);
	}
	rmdir(dir);
}

static void remove_bearer(void)
{
	int r = bearer_cleanup(NETD_RUN_DIR);

	if (r)
		report(r, "the TIPC bearer, its keys and its filter");
}

#define STREAMS_EXIT_TRIES 1000 /* of 10 ms each */

/* ssi-streams outlives netd after any migration. It removes its own state when it exits. */
static bool stop_streams(int lock)
{
	if (flock(lock, LOCK_EX | LOCK_NB) == 0)
		return true;
	streams_tell(STREAMS_LEFT, "", "", -1);
	for (int i = 0; i < STREAMS_EXIT_TRIES; i++) {
		usleep(10000);
		if (flock(lock, LOCK_EX | LOCK_NB) == 0) {
			report(0, "ssi-streams and its state on lo");
			return true;
		}
	}
	report(-ETIMEDOUT, "ssi-streams and its state on lo");
	return false;
}

/* Stop ssi-streams, or clean up after a killed one. */
static void remove_loopback(void)
{
	_close_ int lock = open(STREAMS_LOCK, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

	unlink(AWAY_PORTS_FILE);
	unlink(SOCKET_NAMES_VIEW);
	unlink(SOCKET_NAMES_PUBLISHED);
	if (lock < 0 || !stop_streams(lock))
		return;
	if (ipsec_close_all())
		report(0, "tunnels to other nodes");
	if (!loopback_has_ended())
		return;
	loopback_close();
	report(0, "the state that a killed ssi-streams left on lo");
}

static void remove_volumes(void)
{
	int status;

	if (access(VOLUME_RUN_DIR, F_OK) < 0)
		return;
	status = child_run((const char *const[]){"ssi-volume", "--cleanup", nullptr}, nullptr, 0);
	report(status > 0 ? -EBUSY : status, "the DRBD devices of volumes");
}

static bool refuse_while_running(void)
{
	const bool runs = netd_is_running();

	if (runs)
		fputs("netd: netd is running on this machine; stop it first: `systemctl stop netd`\n",
		      stderr);
	return runs;
}

int cleanup_unload_core_module(void)
{
	if (refuse_while_running())
		return 1;
	report(kernel_module_unload_ssi_core(MODULE_WAIT_MS), "module ssi_core");
	return failed;
}

int cleanup_leftover_kernel_state(void)
{
	if (refuse_while_running())
		return 1;
	remove_network();
	remove_tables();
	remove_kept_programs();
	if (if_nametoindex(HOLD_DEVICE))
		report(hold_remove(), "interface " HOLD_DEVICE);
	remove_bearer();
	remove_loopback();
	remove_cgroups();
	remove_volumes();
	remove_modules();
	umount2(NETD_RUN_DIR "/images", MNT_DETACH);
	remove_files(NETD_RUN_DIR "/images", false);
	remove_files(NETD_RUN_DIR "/apps", true);
	if (failed)
		return 1;
	if (!dip_module_is_loaded())
		puts("no netssi state is left in the kernel");
	return 0;
}
