// SPDX-License-Identifier: GPL-2.0
/*
 * The `check` request: finds migration blockers and the requirements on the target node, while the
 * application keeps running.
 */
#include <string.h>
#include <unistd.h>

#include "ckpt/check/size/size.h"
#include "ckpt/datadir/data.h"
#include "ckpt/external/pipes.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/files/handover.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/job.h"
#include "ckpt/memory/memory.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/inode_owners.h"
#include "ckpt/refusals.h"
#include "ckpt/root/cache.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/kernel/net/conns.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/app/written/reread.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/localhost/aliased_names.h"
#include "userland/run/app/localhost/descriptors.h"
#include "userland/run/app/written/written.h"
#include "userland/run/stdio/relay.h"

/*
 * A running program forks and exits processes during the check. Report a blocker only if it appears in this
 * many consecutive scans.
 */
#define SCAN_COUNT	 3
#define SCAN_INTERVAL_US 20000

#define REDUNDANT_MAX 8192 /* PIDs in the reply, whose size is limited */

/* Scans for blockers once. With `without_init`, ssi-init is excluded if the program is its only child. */
static json_t *scan_blockers(const pid_t *pids, const struct migration_plan *plan, json_t *split_conns,
			     json_t *notes)
{
	uint64_t pipes[3];
	json_t *blockers;
	pid_t root;

	migrate_pipes(pipes, plan->checkpoint || plan->shadow);
	app_find_pids();
	if (notes)
		written_add_losses(notes);
	root = plan->without_init && lifecycle_can_omit_init(pids) ? run.main_pid : run.pid;
	runtime_files_look_through(run.ns.init);
	blockers = ckpt_find_blockers(pids, pipes, data_dirs_resolve_symlinks(run.opts.data), root,
				      run.opts.ipc_host, plan->shadow, split_conns, notes);
	runtime_files_look_through(0);
	return blockers;
}

static bool refused_in(json_t *refusals, json_t *r)
{
	json_t *other;
	size_t i;

	json_array_foreach(refusals, i, other)
	{
		if (json_equal(json_object_get(r, "path"), json_object_get(other, "path")) &&
		    json_equal(json_object_get(r, "reason"), json_object_get(other, "reason")))
			return true;
	}
	return false;
}

/*
 * Replaces the remedy that suggests the setting `streams`, because no setting can include a connection's peer
 * in a checkpoint.
 */
static void set_checkpoint_remedies(json_t *refusals)
{
	json_t *r;
	size_t i;

	json_array_foreach(refusals, i, r) if (error_kind_of(r) == KIND_OUTSIDE_PEER) json_object_set_new(
		r, "remedy", json_string("make the application close it first; or " CHECK_TOGETHER));
}

/* Removes the refusals of the first scan that a later scan does not repeat. */
static void keep_lasting(json_t *refusals, const struct migration_plan *plan, json_t *split_conns)
{
	for (int i = 1; i < SCAN_COUNT && json_array_size(refusals); i++) {
		_free_ pid_t *pids = nullptr;
		json_t *again;

		usleep(SCAN_INTERVAL_US);
		pids = app_ns_list_pids(&run.ns);
		again = scan_blockers(pids, plan, split_conns, nullptr);
		for (size_t k = json_array_size(refusals); k--;)
			if (!refused_in(again, json_array_get(refusals, k)))
				json_array_remove(refusals, k);
		json_decref(again);
	}
	if (plan->checkpoint)
		set_checkpoint_remedies(refusals);
}

static json_t *round_notes;

json_t *migrate_round_notes(void)
{
	return round_notes;
}

/* netd would refuse a shadow's round only after the freeze, and the next round would then copy everything. */
static void await_transient_losses(json_t *refusals)
{
	const loss_set accepted = loss_set_from_json(json_object_get(run.opts.settings, "accept"));
	json_t *note;
	size_t i;

	json_array_foreach(round_notes, i, note)
	{
		if (error_is_transient(note) && !kind_is_accepted(error_kind_of(note), accepted))
			json_array_append(refusals, note);
	}
}

json_t *migrate_refusals(const struct migration_plan *plan, const pid_t *redundant)
{
	json_auto_t *split_conns = plan->streams ? json_array() : nullptr;
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	struct fds_snapshot *snapshot;
	json_t *refusals;

	json_decref(round_notes);
	round_notes = json_array();
	inner_spare_connections(plan->shadow);
	snapshot = fds_snapshot_begin_without(pids, redundant);
	refusals = scan_blockers(pids, plan, split_conns, round_notes);
	fds_snapshot_end(&snapshot);
	keep_lasting(refusals, plan, split_conns);
	inner_spare_connections(false);
	if (plan->shadow)
		await_transient_losses(refusals);
	else
		notice_check(round_notes, true);
	return refusals;
}

static int migrate_conns(char why[CKPT_ERROR_MAX])
{
	int format = 0;

	for (int i = 0; i < SCAN_COUNT && !format; i++) {
		_free_ pid_t *pids = conns_format() ? app_ns_list_pids(&run.ns) : nullptr;

		*why = '\0';
		format = ckpt_conns_probe_export_format(pids, why);
	}
	return format;
}

/* The files have no entry for a FIFO that a process only waits to open. */
static void add_awaited_pipe(json_t *files, const char *key, json_t *entry)
{
	_free_ char *path = must_format("/proc/%d/root%s", (int)field_int(entry, "pid"), key + 1);
	struct stat st;

	if (field_int(entry, "fd") < 0 && key[1] == '/' && !json_object_get(files, key) &&
	    lstat(path, &st) == 0 && S_ISFIFO(st.st_mode))
		json_object_set_new(files, key,
				    json_pack("{sb s[II]}", "grows", true, "owner", (json_int_t)st.st_uid,
					      (json_int_t)st.st_gid));
}

/* ssi-streams creates the relayed FIFOs on the target, for the home that is named here. Only they can exceed the list's limit. */
static void mark_relayed(json_t *files, json_t *split_conns)
{
	char key[PATH_MAX + 1];
	json_t *entry;
	size_t i;

	json_array_foreach(split_conns, i, entry)
	{
		snprintf(key, sizeof(key), "|%s", field_string(entry, "path"));
		add_awaited_pipe(files, key, entry);
		json_object_set_new(json_object_get(files, key), "relayed",
				    json_string(*run.home ? run.home : run.here));
	}
	while ((i = json_array_size(split_conns)) > BLOCKERS_MAX)
		json_array_remove(split_conns, i - 1);
}

/* ssi-streams holds the end of a pipe for an application on another node. */
static bool can_migrate(pid_t pid)
{
	char cgroup[PATH_MAX];

	return strcmp(procfs_stat(pid).comm, "ssi-streams") == 0 ||
	       (cgroup_of(pid, cgroup, sizeof(cgroup)) == 0 && strstr(cgroup, CGROUP_SLICE "/"));
}

/*
 * After `ssi-run a 2>&1 | ssi-run b`, the supervisor's descriptor would tie the pipe to this node. With any other
 * holder, the pipe stays here anyway, and the supervisor's messages continue to reach the user.
 */
static void release_stderr_between_applications(void)
{
	struct holders others = {};
	bool is_tied = false;
	struct stat st;

	if (!relay_passed_stderr() || fstat(2, &st) < 0)
		return;
	holders_besides(&others, (const pid_t[]){getpid(), 0}, held_pipe(&st));
	for (const struct holder *h = others.at; h < others.at + others.n; h++)
		is_tied |= h->inode.device == st.st_dev && h->inode.number == st.st_ino &&
			   h->pid != getpid() && !can_migrate(h->pid);
	holders_free(&others);
	if (!is_tied)
		relay_release_stderr();
}

static struct migration_plan plan_of(const struct check_request *args)
{
	return (struct migration_plan){.without_init = true,
				       .shadow = args->shadow,
				       .checkpoint = args->streams == MAYBE_ABSENT && !args->shadow};
}

json_t *migrate_needs(const pid_t *pids, const struct migration_plan *plan, json_t *frozen, json_t *notes)
{
	json_t *needs;

	runtime_files_look_through(run.ns.init);
	needs = ckpt_list_target_requirements(pids, data_dirs_resolve_symlinks(run.opts.data), plan->shadow,
					      frozen);
	runtime_files_look_through(0);
	if (!plan->checkpoint) {
		reread_add_requirements(needs, notes);
		lock_handover_omit_locks_from_target_check(migrate_exclusive_dirs(), needs);
	}
	return needs;
}

static json_t *list_redundant(const pid_t *pids)
{
	json_t *list = json_array();

	for (; pids && *pids && json_array_size(list) < REDUNDANT_MAX; pids++)
		if (fds_process_is_redundant(*pids))
			json_array_append_new(list, json_integer(*pids));
	return list;
}

/* Sets the fields that come from the open files and the mappings, which are read only once for all of them. */
static void inspect_files(const pid_t *pids, const struct check_request *args, struct check_reply *reply)
{
	const struct migration_plan plan = plan_of(args);
	_verdicts_ verdicts = migrate_examine_workers(pids, args->workers && !plan.checkpoint);
	_fds_snapshot_ *snapshot =
		fds_snapshot_begin_without(pids, plan.shadow ? nullptr : verdicts.redundant.at);

	reply->refusals = scan_blockers(pids, &plan, reply->parted, reply->notes);
	reply->files = migrate_needs(pids, &plan, nullptr, reply->notes);
	reply->memory = ckpt_memory(pids);
	if (plan.checkpoint) {
		migrate_memory_measure(pids, reply);
	} else {
		_free_ pid_t *migrated = migrate_pids_without_init(pids);

		migrate_memory_offer(pids, &verdicts, reply);
		reply->redundant = list_redundant(pids);
		reply->size = ckpt_count_app_resources(migrated);
	}
}

pid_t *migrate_pids_without_init(const pid_t *all)
{
	const bool omits = lifecycle_can_omit_init(all);
	size_t n = 0;
	pid_t *pids;

	while (all && all[n])
		n++;
	pids = must(calloc(n + 1, sizeof(*pids)));
	for (n = 0; all && *all; all++)
		if (!omits || *all != run.pid)
			pids[n++] = *all;
	return pids;
}

static json_t *inspect(const struct check_request *args)
{
	const struct migration_plan plan = plan_of(args);
	char why[CKPT_ERROR_MAX] = "";
	struct check_reply reply = {.parted = args->streams == MAYBE_TRUE && !args->shadow ? json_array()
											   : nullptr,
				    .notes = args->notes ? json_array() : nullptr,
				    .conns = args->shadow ? 0 : migrate_conns(why),
				    .conns_why = why};
	struct fastpath_socket_counts sockets;
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);

	if (reply.parted)
		release_stderr_between_applications();
	inner_spare_connections(plan.shadow);
	inspect_files(pids, args, &reply);
	keep_lasting(reply.refusals, &plan, reply.parted);
	inner_spare_connections(false);
	if (reply.notes && !plan.checkpoint && !plan.shadow)
		descriptors_add_losses(reply.notes, reply.parted, args->target);
	if (reply.notes && reply.parted && !plan.checkpoint)
		aliased_names_check(pids, reply.files, reply.notes, reply.parted, args->target);
	mark_relayed(reply.files, reply.parted);
	reply.placement = ckpt_tasks_read_cpu_numa_needs(pids);
	reply.cpu = migrate_cpu();
	reply.tracks = migrate_tracks();
	reply.notices = (uint32_t)notice_count();
	if (!plan.shadow)
		notice_check(reply.notes, false);
	reply.fastpath = fastpath_meets_connection_threshold(pids, &sockets) || reply.workers_pay;
	reply.fast_sockets = json_pack("[ii]", sockets.ipv4, sockets.ipv6);
	if (!plan.checkpoint) {
		reply.free_pids = app_ns_find_free_pids(&run.ns);
		reply.executed = rootfs_list_executed_files(pids);
	}
	return ENCODE_NEW(check_reply, reply);
}

void op_check(struct supervisor_request rq, const struct check_request *args, int fd)
{
	migrate_finish_check(rq, inspect(args));
}
