// SPDX-License-Identifier: GPL-2.0
/*
 * netd, the daemon that runs on each node. This file starts the subsystems of struct netd in order, routes
 * events between them and stops them in reverse order. It contains no policy.
 */
#include <errno.h>
#include <getopt.h>
#include <jansson.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "leftovers.h"
#include "netd.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/version.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/failure/fence.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/apps/commands/freeze_cmd.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/checkpoints/checkpoint.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/cluster/cluster_cmd.h"
#include "userland/netd/cluster/departure.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/exec/exec.h"
#include "userland/netd/system/modules.h"
#include "userland/netd/system/net/conntrack.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/migration.h"
#include "userland/netd/placement/jobs/jobs.h"
#include "userland/netd/placement/place.h"
#include "userland/netd/report/events/events.h"
#include "userland/netd/report/explain.h"
#include "userland/netd/report/metrics.h"
#include "userland/netd/report/port_rows.h"
#include "userland/netd/report/processes.h"
#include "userland/netd/report/stats.h"
#include "userland/netd/report/trace.h"
#include "userland/netd/services/services.h"
#include "userland/netd/shadows/host.h"
#include "userland/netd/shadows/primary.h"
#include "userland/netd/shadows/report.h"
#include "userland/netd/shadows/takeover.h"
#include "userland/netd/streams/held.h"
#include "userland/netd/streams/streams.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/netd/membership/state/member_space.h"
#include "userland/netd/tables/stamp_age.h"

#define CONF_PATH   NETD_ETC_DIR "/netd.conf"
#define KEY_PATH    NETD_ETC_DIR "/key"
#define SOCKET_PATH NETD_RUN_DIR "/netd.sock"
/* Time allowed for a planned restart of netd before the cluster declares this node dead. */
#define RESTART_HOLD_MS 15000
/*
 * How long shutdown waits for the worker threads. A worker may be reading gigabytes or waiting for a peer
 * or a disk while the lease runs down. When netd re-executes itself it holds only the normal lease, so the
 * wait is shorter.
 */
#define WORKERS_MS	  5000
#define WORKERS_REEXEC_MS 200
/*
 * How long client requests are held back while the cluster comes up. After that they are answered with the
 * current state.
 */
#define READY_WAIT_MS 5000
/* Environment variable passed to the re-executed netd; see member.h. */
#define LOG_FAILED_MS "NETD_LOG_FAILED_MS"
/* malloc() serves allocations of at least this size with a separate mmap(). */
#define MMAP_MIN_BYTES (128 * 1024)

static struct {
	struct netd netd;
	uv_loop_t loop;
	uv_signal_t term, intr;
	uv_timer_t ready_wait, workers;
	bool stopping, again; /* again: re-execute netd after shutdown */
	bool left;	      /* shutdown stopped waiting for busy worker threads */
} main_state;

static const char usage[] = "Usage: netd [--conf FILE] [--insecure] [--debug]\n"
			    "       netd --cleanup | --unload-core\n"
			    "The daemon of a netssi node, started by netd.service. It stays idle until\n"
			    "`netctl init` or `netctl join` is run.\n"
			    "\n"
			    "  --conf FILE   read FILE instead of " CONF_PATH "\n"
			    "  --insecure    do not encrypt peer connections (for tests only)\n"
			    "  --debug       enable debug logging\n"
			    "  --cleanup     remove the kernel state left by an earlier netd, then exit\n"
			    "  --unload-core unload the module ssi_core, then exit\n"
			    "  --help, --version\n";

static void on_stopped(void *arg);

/* ---- membership events ---- */

static void on_lease(void *arg, uint64_t expiry_ns)
{
	struct netd *n = arg;

	datapath_set_node_lease_expiry(n->datapath, expiry_ns);
	fence_set_deadline_from_lease(n, expiry_ns);
	fencing_events_on_lease(expiry_ns);
}

static void on_ready(void *arg)
{
	struct netd *n = arg;

	moves_defer_packet_release(n);
	takeover_continue_all(n);
	if (datapath_sync_bpf_with_cluster(n->datapath) < 0)
		log_err("the data path is unavailable: %s", datapath_last_error(n->datapath));
	apps_reconcile_with_supervisors(n);
	claims_resync_with_kernel_sockets(n->claims);
	ctl_server_set_ready(n->ctl);
	sd_notify(0, "READY=1");
}

static void on_fenced(void *arg)
{
	struct netd *n = arg;

	log_err("this node was declared dead: terminating its applications and connections");
	datapath_stop_traffic(n->datapath);
	datapath_destroy_vip_sockets(n->datapath, nullptr);
	fence_terminate_all_local_apps(n);
}

static void on_suspended(void *arg)
{
	suspension_begin(arg);
}

static bool may_go_live(void *arg)
{
	return suspension_settle(arg);
}

static void on_status(void *arg, enum member_status status)
{
	struct netd *n = arg;

	sd_notifyf(0, "STATUS=%s", member_status_name(status));
	ctl_publish_event_to_watchers(n->ctl, "status",
				      json_pack("{ss}", "state", member_status_name(status)));
	if (status == MEMBER_LIVE)
		ctl_on_quorum_regained(n->ctl);
	if (status == MEMBER_IDLE) { /* the node left the cluster, which released its application names */
		datapath_leave_cluster(n->datapath);
		departure_release_relays(n);
		fence_terminate_all_local_apps(n);
		fence_clear_deadline();
		apps_suspend_until_next_reconcile(n);
		streams_leave();
	}
}

static void on_behind(void *arg, bool behind)
{
	struct netd *n = arg;

	datapath_set_node_lagging(n->datapath, behind);
}

static void on_restart(void *arg)
{
	struct netd *n = arg;
	char failed[24];

	if (main_state.stopping)
		return;
	snprintf(failed, sizeof(failed), "%llu",
		 (unsigned long long)member_raft_log_failing_since_ms(n->member));
	setenv(LOG_FAILED_MS, failed, 1);
	main_state.stopping = main_state.again = true;
	member_stop(n->member, false, 0, on_stopped, n);
}

/* Held packets are in netd's memory, and nobody retransmits a datagram. */
static bool is_busy(void *arg)
{
	struct netd *n = arg;
	bool busy = datapath_is_holding_packets(n->datapath);
	static bool logged;

	if (busy && !logged)
		log_notice("waiting until a migration has released its packets");
	logged |= busy;
	return busy;
}

static const struct member_callbacks member_events = {
	.lease = on_lease,
	.ready = on_ready,
	.fenced = on_fenced,
	.status = on_status,
	.behind = on_behind,
	.restart = on_restart,
	.busy = is_busy,
	.suspended = on_suspended,
	.may_go_live = may_go_live,
};

static bool gate_member(void *arg)
{
	struct netd *n = arg;

	return member_get_own_status(n->member) != MEMBER_IDLE;
}

static bool gate_quorum(void *arg)
{
	struct netd *n = arg;

	return member_get_own_status(n->member) == MEMBER_LIVE;
}

static bool gate_stale(void *arg)
{
	return !member_are_tables_up_to_date(((struct netd *)arg)->member);
}

static bool gate_unloaded(void *arg)
{
	return member_awaits_tables(((struct netd *)arg)->member);
}

static const struct ctl_precondition_callbacks ctl_gate = {
	.member = gate_member, .quorum = gate_quorum, .stale = gate_stale, .unloaded = gate_unloaded};

/* ---- data path events ---- */

static void on_resync(struct netd *n)
{
	claims_resync_with_kernel_sockets(n->claims);
}

static void on_claim_known(struct netd *n)
{
	claims_on_responder_applied_claim(n->claims);
}

static void on_settle(struct netd *n, const char *app)
{
	claims_rebuild_app_reuseport_groups(n->claims, app);
}

static const struct datapath_callbacks datapath_events = {
	.resync = on_resync,
	.claim_known = on_claim_known,
	.settle = on_settle,
	.kept_over = checkpoint_kept_obsolete,
	.unload = trace_stop,
};

/* ---- port claim events ---- */

static void warn_loopback_only(struct netd *n, const char *app, uint8_t proto, uint16_t port)
{
	struct listen_list exposed;
	char text[160];

	if (!kddm_count_objects(n->sets.vips) ||
	    (claims_read_listen_list(app, &exposed) && !exposed.family[0])) /* --listen localhost */
		return;
	snprintf(text, sizeof(text),
		 "port %u/%s listens on loopback only and is not reachable through the VIP; bind to "
		 "0.0.0.0 or the VIP to expose it",
		 port, proto == 17 ? "udp" : "tcp");
	apps_show_message_to_user(n, app, text);
}

static const struct port_claims_callbacks claims_events = {
	.local = warn_loopback_only,
	.busy = checkpoint_busy,
	.refused = apps_warn_or_kill_on_port_refusal,
	.say = apps_show_message_to_user,
	.terminated = fence_app_is_being_terminated,
	.suspended = suspension_is_undecided,
};

/* ---- application events ---- */

static void on_supervisor_hello(struct netd *n, struct supervisor *k)
{
	if (!restore_hello(n, k) && !shadow_host_on_hello(k))
		moves_on_supervisor_hello(n, k);
	shadow_primary_wake();
	services_on_supervisor_changed();
	jobs_on_supervisor_changed(n, supervisor_get_app_name(k));
}

static void on_supervisor_event(struct netd *n, struct supervisor *k, enum supervisor_event what,
				json_t *event)
{
	if (what == SUPERVISOR_EVENT_EXITED)
		services_on_app_exited(k, event);
	if (what == SUPERVISOR_EVENT_STAGE || what == SUPERVISOR_EVENT_WRITTEN)
		services_on_supervisor_changed();
	if (what == SUPERVISOR_EVENT_SHADOW) {
		shadow_primary_wake();
		shadow_host_wake();
	}
	moves_on_supervisor_event(n, k, what, event);
}

static void on_supervisor_gone(struct netd *n, struct supervisor *k)
{
	moves_on_supervisor_gone(n, k);
	shadow_host_on_gone(k);
	shadow_primary_wake();
	services_on_supervisor_changed();
	jobs_on_supervisor_changed(n, supervisor_get_app_name(k));
}

static bool await_volume(struct netd *n, const char *app, volumes_ready_fn *done, void *arg)
{
	return volumes_await_ready(n, app, VOLUME_TO_START, done, arg);
}

static const struct apps_supervisor_callbacks apps_events = {
	.hello = on_supervisor_hello,
	.event = on_supervisor_event,
	.gone = on_supervisor_gone,
	.unheard = moves_on_supervisor_early_exit,
	.reconcile = moves_reconcile_with_records,
	.await_volume = await_volume,
};

/* ---- startup and shutdown ---- */

static void close_walk(uv_handle_t *h, void *arg)
{
	if (!uv_is_closing(h))
		uv_close(h, nullptr);
}

static void abandon_workers(uv_timer_t *t)
{
	log_warn("worker threads did not finish in time; abandoning their work");
	main_state.left = true;
	uv_stop(t->loop);
}

static void on_stopped(void *arg)
{
	struct netd *n = arg;

	uv_timer_start(&main_state.workers, abandon_workers,
		       main_state.again ? WORKERS_REEXEC_MS : WORKERS_MS, 0);
	uv_unref((uv_handle_t *)&main_state.workers);
	metrics_stop(n);
	fencing_events_stop();
	history_stop();
	trace_stop(n);
	services_stop(n);
	shadow_primary_stop();
	shadow_host_stop();
	moves_subsystem_stop(n);
	volumes_stop();
	fence_subsystem_stop();
	apps_subsystem_stop(n);
	claims_subsystem_stop(n);
	datapath_stop(n);
	ctl_server_stop(take_ptr(n->ctl));
	uv_close((uv_handle_t *)&main_state.term, nullptr);
	uv_close((uv_handle_t *)&main_state.intr, nullptr);
	uv_close((uv_handle_t *)&main_state.ready_wait, nullptr);
}

static void on_signal(uv_signal_t *h, int sig)
{
	struct netd *n = h->data;

	main_state.again = false; /* a signal also cancels a pending re-exec */
	if (main_state.stopping)
		return;
	main_state.stopping = true;
	log_notice("%s: stopping; applications and connections are not affected", strsignal(sig));
	sd_notify(0, "STOPPING=1");
	member_stop(n->member, true, RESTART_HOLD_MS, on_stopped, n);
}

static void on_ready_wait(uv_timer_t *t)
{
	struct netd *n = t->data;

	ctl_server_set_ready(n->ctl);
	sd_notify(0, "READY=1");
}

static void noop_work(uv_work_t *req)
{
}

/*
 * Give the event loop thread and its workers real-time priority. This thread renews the lease and the
 * workers write the Raft log, so a busy machine could otherwise fence itself or delay every port claim in
 * the cluster. Child processes do not inherit the priority.
 */
static void set_realtime_priority(uv_loop_t *loop)
{
	static uv_work_t first; /* starts the thread pool, which inherits this priority */
	/* work during a migration's freeze runs at priority 2 */
	const struct sched_param param = {.sched_priority = 3};
	int r = sched_setscheduler(0, SCHED_RR, &param);

	/* Use a large pool, because some workers may block on a hung file system. */
	setenv("UV_THREADPOOL_SIZE", "16", 0);
	uv_queue_work(loop, &first, noop_work, nullptr);
	if (r < 0 || sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &param) < 0)
		log_warn("cannot set real-time priority: %s; under load this node may lose its lease",
			 strerror(errno));
}

static void wipe_and_free(void *p)
{
	explicit_bzero(p, malloc_usable_size(p));
	free(p);
}

/*
 * Keep the cluster key and the session keys out of core dumps and swap. Keys and tokens are passed as JSON,
 * so JSON memory is wiped when freed. Locking memory also ensures that a lease renewal never waits for
 * swap-in.
 */
static void protect_secrets(void)
{
	json_set_alloc_funcs(malloc, wipe_and_free);
	prctl(PR_SET_DUMPABLE, 0);
	/*
	 * Locked memory is returned to the kernel only when a whole mapping is unmapped. This matters for
	 * the kernel's BTF, about 10 MB, which libbpf reads when it loads programs.
	 */
	mallopt(M_MMAP_THRESHOLD, MMAP_MIN_BYTES);
	if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) < 0)
		log_warn("cannot lock memory: %s; the cluster key may be written to swap", strerror(errno));
}

static int make_dirs(void)
{
	static const char *const dirs[] = {NETD_RUN_DIR, NETD_STATE_DIR, NETD_ETC_DIR};

	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
		if (mkdir(dirs[i], 0755) < 0 && errno != EEXIST) {
			log_err("cannot create %s: %s", dirs[i], strerror(errno));
			return -errno;
		}
	}
	return 0;
}

static int start_ctl(struct netd *n)
{
	return ctl_server_start(n->loop, SOCKET_PATH, &n->ctl);
}

static int start_member(struct netd *n)
{
	const struct member_params params = {
		.loop = n->loop,
		.state_dir = NETD_STATE_DIR,
		.key_path = KEY_PATH,
		.run_dir = NETD_RUN_DIR,
		.insecure = n->conf.insecure,
		.events = &member_events,
		.arg = n,
		.log_failed_ms = strtoull(getenv(LOG_FAILED_MS) ?: "0", nullptr, 10),
	};
	int err = member_new(&params, &n->member);

	if (err < 0)
		return err;
	n->kddm = member_get_replicated_tables(n->member);
	n->peers = member_get_peer_connections(n->member);
	member_space_start(n->member);
	ctl_set_precondition_callbacks(n->ctl, &ctl_gate, n);
	return tables_register_replicated(n->kddm, &n->sets);
}

static bool is_live(void *member)
{
	return member_get_own_status(member) == MEMBER_LIVE;
}

static int start_stamp_ages(struct netd *n)
{
	return stamp_age_start(&n->sets, is_live, n->member);
}

static int start_datapath(struct netd *n)
{
	kernel_modules_replace_outdated();
	conntrack_is_active(); /* loads its module while no peer waits for this node */
	return datapath_start(n, &datapath_events);
}

static int start_claims(struct netd *n)
{
	return claims_subsystem_start(n, &claims_events);
}

static int start_apps(struct netd *n)
{
	return apps_subsystem_start(n, &apps_events);
}

static int start_parts(struct netd *n)
{
	static const struct {
		const char *name;
		int (*start)(struct netd *n);
	} parts[] = {
		{"fencing", fence_subsystem_start},
		{"control socket", start_ctl},
		{"membership", start_member},
		{"timestamps", start_stamp_ages},
		{"data path", start_datapath},
		{"claims", start_claims},
		{"applications", start_apps},
		{"volumes", volumes_start},
		{"streams", streams_start},
		{"moves", moves_subsystem_start},
		{"placement", placement_subsystem_init},
		{"jobs", jobs_subsystem_init},
		{"shadows", shadow_primary_start},
		{"kept shadows", shadow_host_start},
		{"shadow reports", shadow_report_start},
		{"services", services_start},
		{"checkpoints", checkpoint_start},
		{"freeze", freeze_thaw_commands_register},
		{"restores", restore_start},
		{"membership commands", membership_commands_register},
		{"setting commands", cluster_setting_commands_register},
		{"overview commands", cluster_status_commands_register},
		{"key commands", cluster_key_commands_register},
		{"exec", exec_start},
		{"rolling operations", rolling_state_start},
		{"ports", port_rows_start},
		{"explain", explain_start},
		{"stats", stats_start},
		{"processes", processes_start},
		{"trace", trace_start},
		{"held connections", relay_query_handlers_register},
		{"history", events_start},
		{"metrics", metrics_start},
	};

	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		int err = parts[i].start(n);

		if (err < 0) {
			if (err != -EADDRINUSE) /* already logged */
				log_err("%s: %s", parts[i].name, strerror(-err));
			return err;
		}
	}
	return member_rejoin_cluster_at_startup(n->member);
}

static int run(struct netd *n)
{
	uv_loop_init(&main_state.loop);
	set_realtime_priority(&main_state.loop);
	n->loop = &main_state.loop;
	uv_signal_init(n->loop, &main_state.term);
	uv_signal_init(n->loop, &main_state.intr);
	uv_timer_init(n->loop, &main_state.ready_wait);
	uv_timer_init(n->loop, &main_state.workers);
	main_state.term.data = main_state.intr.data = main_state.ready_wait.data = n;
	if (make_dirs() < 0 || start_parts(n) < 0)
		return 1;
	fence_apply_membership_at_startup(n);
	uv_signal_start(&main_state.term, on_signal, SIGTERM);
	uv_signal_start(&main_state.intr, on_signal, SIGINT);
	uv_timer_start(&main_state.ready_wait, on_ready_wait,
		       member_get_own_status(n->member) == MEMBER_IDLE ? 0 : READY_WAIT_MS, 0);
	uv_run(n->loop, UV_RUN_DEFAULT);
	if (main_state.left) /* busy workers still use the memory freed below */
		return 0;
	member_free(n->member);
	uv_walk(n->loop, close_walk, nullptr);
	uv_run(n->loop, UV_RUN_DEFAULT);
	uv_loop_close(n->loop);
	return 0;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{"conf", required_argument, nullptr, 'c'},  {"insecure", no_argument, nullptr, 'i'},
		{"debug", no_argument, nullptr, 'd'},	    {"help", no_argument, nullptr, 'h'},
		{"version", no_argument, nullptr, 'v'},	    {"cleanup", no_argument, nullptr, 'k'},
		{"unload-core", no_argument, nullptr, 'u'}, {},
	};
	struct netd *n = &main_state.netd;
	const char *conf = CONF_PATH;
	int (*instead)(void) = nullptr;
	bool insecure = false;
	int level = LOG_INFO, opt;

	print_init("netd", false);
	opterr = 0;
	while ((opt = getopt_long(argc, argv, "h", options, nullptr)) != -1) {
		switch (opt) {
		case 'c':
			conf = optarg;
			break;
		case 'i':
			insecure = true;
			break;
		case 'd':
			level = LOG_DEBUG;
			break;
		case 'k':
		case 'u':
			instead = opt == 'k' ? cleanup_leftover_kernel_state : cleanup_unload_core_module;
			break;
		case 'h':
			fputs(usage, stdout);
			return print_finish(0, 1);
		case 'v':
			puts("netd " SSI_VERSION);
			return print_finish(0, 1);
		default:
			fprintf(stderr, "netd: bad option \"%s\"; see netd --help\n", argv[optind - 1]);
			return 2;
		}
	}
	if (optind < argc) {
		fprintf(stderr, "netd: unexpected argument \"%s\"; see netd --help\n", argv[optind]);
		return 2;
	}
	if (geteuid() != 0) {
		fputs("netd: must run as root; start it with `systemctl start netd`\n", stderr);
		return 1;
	}
	log_init("netd", level);
	fds_lister = open_sockets_and_files;
	if (instead)
		return print_finish(instead(), 1);
	if (netd_conf_read_file(&n->conf, conf) < 0)
		return 1;
	n->conf.insecure = insecure;
	protect_secrets();
	prctl(PR_SET_NAME, "netd"); /* after a re-exec the process name would be "exe" */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* handle RLIMIT_FSIZE like a full disk: report the error */
	if (run(n) != 0)
		return 1;
	if (main_state.left && !main_state.again)
		_exit(0); /* exit() would wait for the busy workers */
	if (!main_state.again)
		return 0;
	execv("/proc/self/exe", argv);
	log_err("cannot re-execute netd: %s", strerror(errno));
	return 1;
}
