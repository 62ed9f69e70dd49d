// SPDX-License-Identifier: GPL-2.0
/* The supervisor's steps of a dump and a restore, in the order given in outside.h. */
#include "ckpt/outside.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "ckpt/external/closed_pipes.h"
#include "ckpt/external/home_names.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/job.h"
#include "ckpt/external/listeners.h"
#include "ckpt/external/loopback.h"
#include "ckpt/files/paths.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/appfiles/made_files.h"
#include "ckpt/external/pipes.h"
#include "ckpt/proc/fds.h"
#include "ckpt/processes.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/unix/passed.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/state.h"
#include "ckpt/sockets/inet/unassigned.h"
#include "ckpt/task/tasks.h"
#include "ckpt/check/verify/verify.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/network/lo_block.h"
#include "userland/lib/proto/formats/manifest.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/clock.h"

#define CLOCK_SLACK_MS 100 /* allowance for clock skew between nodes */
#define CLOCK_AHEAD_MS 500 /* margin until the resume; setting thousands of TCP clocks is slow */

#define RECONNECT	 "clients whose connections are reset must connect again"
#define RESTART_IF_STUCK "restart the application if it does not recover"

static struct inet_socket_table *node_sockets; /* listed during the freeze; NULL once inspected */
static json_t *late_peers; /* refusals for connections made since the check; NULL until inspected */

/* The state of the fast path in the current dump. */
static enum { FAST_UNUSED, FAST_CHOSEN, FAST_SILENCED } fast;
static int fast_sockets;
static bool is_mostly_loopback;

static void forget_peers(void)
{
	json_decref(late_peers);
	late_peers = nullptr;
	ckpt_node_inet_socket_table_free(take_ptr(node_sockets));
}

static void inspect_peers(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	struct inet_socket_table *node = take_ptr(node_sockets);
	json_t *relayed = o->streams ? json_array() : nullptr;

	forget_peers();
	late_peers =
		ckpt_find_external_conn_blockers(pids, node ?: ckpt_node_inet_socket_table_read(), relayed);
	loopback_conns_queue_packets_on_source(relayed, o->streams, o->dir, o->relays_pending);
	json_decref(relayed);
}

/* The snapshot takes no reference to a connection, which would keep the concurrent export from hiding it. */
static void inspect_peers_during_export(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);

	inspect_peers(o, pids);
}

static void inspect_peers_after_export(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	fastpath_skip_remote_fds_in_scans(pids, o->dir);
	inspect_peers(o, pids);
	fds_iteration_filter_clear();
}

struct ckpt_fd_list *ckpt_list_fds_except_exported_conns(const struct ckpt_supervisor_context *o,
							 const pid_t *pids)
{
	struct ckpt_fd_list *all;

	fastpath_skip_exported_fds_in_scans(pids, o->dir);
	all = ckpt_fd_list_read(pids, o->tcp == CKPT_TCP_MODULE ? o->dir : nullptr);
	fds_iteration_filter_clear();
	return all;
}

/* ---- dump ----------------------------------------------------------------------------------------- */

int ckpt_dump_prepare(const struct ckpt_supervisor_context *o, const pid_t *pids, char *const *data)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	int err = ckpt_save_log_pid_and_lock_file_list(pids, data, o->dir);
	struct fastpath_socket_counts n = {};

	err = err ?: ckpt_thread_sched_attrs_save(pids, o->dir) ?: home_sockets_save_list_to_images(pids, o->streams, o->home, data, o->dir);
	err = err ?: socket_state_create_empty_file_for_dump(o->dir);
	if (err < 0)
		return err;
	ckpt_socket_options_read_defaults();
	open_sockets_prepare();
	ckpt_tasks_load_bpf_programs();
	forget_peers();
	fast = o->shadow || (o->fastpath && o->tcp != CKPT_TCP_CLOSED &&
			     (o->workers || fastpath_meets_connection_threshold(pids, &n)))
		       ? FAST_CHOSEN
		       : FAST_UNUSED;
	fast_sockets = 0;
	is_mostly_loopback = 2 * n.loopback > n.ipv4 + n.ipv6;
	return 0;
}

bool ckpt_dump_uses_fastpath(void)
{
	return fast != FAST_UNUSED;
}

int ckpt_dump_count_fastpath_sockets(void)
{
	return fast_sockets;
}

pid_t *ckpt_dump_list_pids_for_criu(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	_verdicts_ verdicts = worker_verdicts_load(o->dir);

	return worker_verdicts_list_criu_pids(&verdicts, PIDS_OF_HOST, pids);
}

void ckpt_dump_inspect_frozen_processes(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	struct ckpt_fd_list *all;

	if (o->shadow)
		return;
	if (fast != FAST_UNUSED && is_mostly_loopback) {
		inspect_peers_during_export(o, pids);
		return;
	}
	/* The export will tell which connections need no inspection, and which remain for CRIU. */
	if (fast != FAST_UNUSED) {
		forget_peers();
		node_sockets = ckpt_node_inet_socket_table_read();
		return;
	}
	inspect_peers(o, pids);
	if (o->tcp == CKPT_TCP_MODULE)
		return;
	all = ckpt_fd_list_read(pids, nullptr);
	ckpt_socket_options_read_tcp(all);
	ckpt_fd_list_free(all);
}

int ckpt_dump_recheck_blockers(const struct ckpt_supervisor_context *o, const pid_t *pids,
			       char error[CKPT_ERROR_MAX])
{
	char text[CKPT_ERROR_MAX / 2];
	const char *remedy;

	if (!late_peers && !o->shadow)
		inspect_peers_after_export(o, pids);
	if (json_array_size(late_peers) == 0)
		return ckpt_check_no_new_mounts(pids, error);
	remedy = ckpt_format_first_refusal(late_peers, text, sizeof(text));
	snprintf(error, CKPT_ERROR_MAX, "%s: %s", text, remedy);
	return -EISCONN;
}

static int keep_pipes(const struct ckpt_supervisor_context *o, const struct ckpt_fd_list *all,
		      const uint64_t stdio[3], char error[CKPT_ERROR_MAX])
{
	int err = external_pipes_hand_over_to_relay(all, o->streams, stdio, o->dir)
			  ?: closed_pipes_save(o->streams, o->dir);

	if (err < 0)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot relay the application's pipes to programs on this node: %s", strerror(-err));
	else if (!closed_pipes_flush(o->streams))
		blockers_add(o->notes, blocker_new(KIND_PENDING_INPUT, 0, -1, "",
						   "later writes to a named pipe could overtake data that "
						   "has not reached its reader's node",
						   "migrate after the reader has read it"));
	return err;
}

static void keep_listeners(const struct ckpt_supervisor_context *o, const struct ckpt_fd_list *all)
{
	const int err = unix_listeners_hand_over_to_relay(all, o->streams, o->home, o->dir);
	const char *unread =
		err == -EBUSY ? "later UNIX connections or datagrams could overtake those that are unread"
			      : socket_state_datagram_loss();
	char reason[256];

	snprintf(reason, sizeof(reason),
		 "programs on this node could no longer connect to the application's UNIX sockets: %s",
		 strerror(-err));
	if (err < 0 && err != -EBUSY)
		blockers_add(o->notes,
			     blocker_new(KIND_CONNECTIONS, 0, -1, "", reason, "see `netctl check`"));
	if (unread)
		blockers_add(o->notes, blocker_new(KIND_PENDING_INPUT, 0, -1, "", unread,
						   "migrate after the program has read them"));
}

static int save_sockets(const struct ckpt_supervisor_context *o, const struct ckpt_fd_list *all,
			char error[CKPT_ERROR_MAX])
{
	bool written = ckpt_socket_options_save(all, o->dir) == 0 &&
		       socket_nonlocal_addresses_save(all, o->dir) == 0 &&
		       (o->shadow ||
			ckpt_save_datagrams_and_unaccepted_conns(
				all, o->dir, o->accepts, loopback_conns_store_unaccepted_if_relayed) == 0);
	int err = loopback_conns_send_unaccepted_to_relay(o->streams, o->dir, error);

	if (err || written)
		return err;
	snprintf(error, CKPT_ERROR_MAX, "cannot write the socket state to the image directory");
	return -ENOSPC;
}

static int save_extra_state(const struct ckpt_supervisor_context *o, const struct ckpt_fd_list *all,
			    const uint64_t stdio[3], char error[CKPT_ERROR_MAX])
{
	int err = o->tcp == CKPT_TCP_MODULE ? ckpt_conns_check_no_fds_in_flight(all, error) : 0;

	err = err ?: socket_state_save(all, o->dir, o->streams, o->shadow, o->notes, error);
	if (o->shadow)
		return err ?: save_sockets(o, all, error);
	err = err ?: loopback_conns_get_source_queueing_result(error) ?: keep_pipes(o, all, stdio, error);
	if (!err)
		keep_listeners(o, all);
	return err ?: save_sockets(o, all, error);
}

static int count_fast_sockets(const struct ckpt_supervisor_context *o, const pid_t *pids,
			      char error[CKPT_ERROR_MAX])
{
	int n = fast == FAST_UNUSED ? 0 : fastpath_verify_no_fds_lost_since_export(pids, o->dir, error);

	fast_sockets = n < 0 ? 0 : n;
	return n < 0 ? n : 0;
}

int ckpt_dump_verify_and_save_non_criu_state(const struct ckpt_supervisor_context *o, const pid_t *pids,
					     const uint64_t pipes[3], int users[3],
					     char error[CKPT_ERROR_MAX])
{
	int n = o->tcp == CKPT_TCP_MODULE ? ckpt_conns_export(pids, o->dir, error) : 0, err;
	_free_ pid_t *of_criu = ckpt_dump_list_pids_for_criu(o, pids);
	struct ckpt_fd_list *all;

	if (n < 0)
		return n == -EOPNOTSUPP ? -EAGAIN : n; /* the module accepted all sockets in the check */
	all = ckpt_list_fds_except_exported_conns(o, of_criu);
	err = o->shadow ? inner_sockets_mark_others(all, o->dir, error) : 0;
	n = err ?: count_fast_sockets(o, of_criu, error)
		    ?: (o->tcp == CKPT_TCP_MODULE ? n : ckpt_count_and_check_tcp_connections(all, error));
	err = n < 0 ? n
		    : ckpt_verify_images_match_processes(CKPT_AFTER_DUMP, of_criu, all, o->dir,
							 o->shadow ? CKPT_TCP_CLOSED : o->tcp, error);
	err = err ?: scm_rights_check_files(all, of_criu, error);
	err = err ?: ckpt_tasks_save_snapshot(pids, of_criu, o->dir, o->frozen_at_ms, o->notes, error) ?: save_extra_state(o, all, pipes, error);
	ckpt_count_fds_per_stdio_pipe(all, pipes, users);
	ckpt_fd_list_free(all);
	if (err < 0)
		ckpt_dump_resume_conns_after_abort(o, pids);
	return err ?: n + (o->tcp == CKPT_TCP_MODULE ? 0 : fast_sockets);
}

void ckpt_dump_suppress_fin_and_rst(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	char error[CKPT_ERROR_MAX];

	if (!fast_sockets || o->tcp == CKPT_TCP_MODULE)
		return;
	fast = FAST_SILENCED;
	if (fastpath_sockets_enter_tcp_repair(pids, o->dir, error) <
	    0) /* only if a process has been killed */
		o->lost(KIND_CONNECTIONS, error, 0, RECONNECT);
}

/* Lifts the loopback block and recreates the application's unaccepted connections to itself. */
static void unblock_loopback(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	struct ckpt_inner *waiting = nullptr;
	_free_ pid_t *own = nullptr;
	int err;

	if (ckpt_has_unaccepted_self_conns(o->dir))
		waiting = ckpt_unaccepted_self_conns_disconnect(pids ?: (own = o->pids()), o->dir);
	lo_block_set(lo_block_fd(), LO_BLOCK_OFF);
	err = waiting ? ckpt_unaccepted_self_conns_reconnect(waiting) : 0;
	if (err < 0)
		o->lost(KIND_CONNECTIONS,
			"a connection from the application to itself was lost while waiting for accept()",
			err, RESTART_IF_STUCK);
}

void ckpt_dump_resume_conns_after_abort(const struct ckpt_supervisor_context *o, const pid_t *pids)
{
	char error[CKPT_ERROR_MAX];

	if (fast == FAST_SILENCED)
		fastpath_sockets_leave_tcp_repair(pids, o->dir);
	fast = FAST_UNUSED;
	ckpt_close_held_unaccepted_conns(true);
	unblock_loopback(o, pids);
	if (socket_state_restore_errors_after_abort(pids, o->dir) < 0)
		o->lost(KIND_CONNECTIONS, "pending errors of UDP sockets were lost", 0, RESTART_IF_STUCK);
	if (o->tcp != CKPT_TCP_MODULE || ckpt_conns_activate(pids, 0, error) >= 0)
		return;
	o->lost(KIND_CONNECTIONS, error, 0, RECONNECT);
	ckpt_tcp_repair_disable_on_all_conns(pids);
}

/* ---- restore ---------------------------------------------------------------------------------------- */

static int64_t caught_up_ms; /* amount by which the TCP timestamp clocks have been advanced */
static bool fds_in_flight;

static int64_t frozen_ms(const struct ckpt_supervisor_context *o)
{
	int64_t ms = realtime_ms() - o->frozen_at_ms;

	return ms < 0 || ms > CKPT_KEEP_S * 1000 ? 0 : ms;
}

/*
 * Advances the TCP timestamp clocks as if the connections had been running here since the freeze. Earlier
 * advances are taken into account.
 */
static void advance_clocks(const struct ckpt_supervisor_context *o, const struct ckpt_fd_list *all)
{
	int64_t ahead = frozen_ms(o) + CLOCK_SLACK_MS + CLOCK_AHEAD_MS;

	ckpt_tcp_advance_timestamps(all, (uint32_t)(ahead - caught_up_ms));
	caught_up_ms = ahead;
}

int ckpt_restore_verify_and_import_conns(const struct ckpt_supervisor_context *o, const pid_t *pids,
					 const struct ckpt_fd_list *all, char error[CKPT_ERROR_MAX])
{
	int err = fastpath_verify_no_fds_lost_since_export(pids, o->dir, error);

	err = err < 0 ? err
		      : ckpt_verify_images_match_processes(CKPT_AFTER_RESTORE, pids, all, o->dir, o->tcp,
							   error);
	err = err ?: ckpt_verify_restored_open_files(pids, o->dir, error) ?: ckpt_tasks_pass_bpf_progs_to_criu(o->dir, error);
	err = err ?: workers_pass_bpf_progs_to_criu(o->dir, error);
	if (err < 0 || o->tcp != CKPT_TCP_MODULE)
		return err;
	err = ckpt_conns_import(pids, o->dir, error);
	return err < 0 ? err : 0;
}

void ckpt_restore_sockopts_and_tcp_clocks(const struct ckpt_supervisor_context *o, const pid_t *pids,
					  const struct ckpt_fd_list *all)
{
	char error[CKPT_ERROR_MAX];
	int err = ckpt_socket_options_restore(all, pids, o->dir, error);

	if (err < 0)
		o->lost(KIND_SOCKET_OPTION, error, err,
			"give this node the kernel features and network settings of the source");
	caught_up_ms = 0;
	fds_in_flight = o->tcp == CKPT_TCP_IMAGES && scm_rights_has_queued_fds(all);
	if (o->tcp != CKPT_TCP_MODULE)
		advance_clocks(o, all);
}

/* Used when the cluster's agreement took longer than the margin. */
static void advance_clocks_again(const struct ckpt_supervisor_context *o)
{
	_free_ pid_t *pids = o->pids();
	/* The clocks of the fast path's connections have been running since they were set. */
	struct ckpt_fd_list *all = ckpt_list_fds_except_exported_conns(o, pids);

	advance_clocks(o, all);
	ckpt_fd_list_free(all);
}

static void activate_connections(const struct ckpt_supervisor_context *o)
{
	_free_ pid_t *pids = o->pids();
	char error[CKPT_ERROR_MAX];

	if (ckpt_conns_activate(pids, (uint32_t)frozen_ms(o) + CLOCK_SLACK_MS, error) < 0)
		o->lost(KIND_CONNECTIONS, error, 0, RECONNECT);
}

static void activate_passed(const struct ckpt_supervisor_context *o)
{
	_free_ pid_t *pids = o->pids();
	struct ckpt_fd_list *all = ckpt_list_fds_except_exported_conns(o, pids);

	scm_rights_activate_queued_tcp_conns(all, (uint32_t)caught_up_ms);
	ckpt_fd_list_free(all);
}

void ckpt_restore_after_switchover(const struct ckpt_supervisor_context *o)
{
	unblock_loopback(o, nullptr);
	/* ssi_core starts only sockets that are still in repair mode, which CRIU's last stage would end. */
	if (o->tcp == CKPT_TCP_MODULE)
		activate_connections(o);
	else if (frozen_ms(o) + CLOCK_SLACK_MS > caught_up_ms)
		advance_clocks_again(o);
}

static void report_lost_file(const struct ckpt_supervisor_context *o)
{
	_free_ char *path = runtime_files_read_lost_path(o->dir);
	char what[PATH_MAX + 128];

	if (!path)
		return;
	snprintf(what, sizeof(what), "the temporary file %s is not in place, because its path is taken",
		 path);
	o->lost(KIND_TEMPORARY_FILES, what, 0,
		"look for files with the suffix " MADE_CONFLICT ", or restart the application");
}

void ckpt_restore_activate_connections(const struct ckpt_supervisor_context *o)
{
	int err = ckpt_replay_loopback_datagrams(o->dir);

	report_lost_file(o);
	if (err < 0)
		o->lost(KIND_CONNECTIONS, "unread datagrams from local senders were lost", err,
			"the senders must repeat them");
	err = socket_state_restore(o->pids, o->dir);
	if (err < 0)
		o->lost(KIND_CONNECTIONS,
			"a pending socket error, the addresses of a closed connection, or the unread data or "
			"client PID of a UNIX socket was lost",
			err, RESTART_IF_STUCK);
	if (fds_in_flight)
		activate_passed(o);
}

void ckpt_restore_sched_attrs_after_resume(const pid_t *pids, const char *dir)
{
	ckpt_set_frozen_app_rt_priority_boost(pids, false);
	ckpt_thread_sched_attrs_restore(pids, dir);
}
