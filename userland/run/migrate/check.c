// SPDX-License-Identifier: GPL-2.0
/*
 * The `check` request: finds migration blockers and the requirements on the target node, while the
 * application keeps running.
 */
#include <string.h>
#include <unistd.h>

#include "ckpt/check/check_data.h"
#include "ckpt/check/size.h"
#include "ckpt/datadir/data.h"
#include "ckpt/external/pipes.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/files/handover.h"
#include "ckpt/job.h"
#include "ckpt/memory/memory.h"
#include "ckpt/proc/fds.h"
#include "ckpt/refusals.h"
#include "ckpt/root/cache.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/proto/local_services.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/app/migration_events.h"

/*
 * A running program forks and exits processes during the check. Report a blocker only if it appears in this
 * many consecutive scans.
 */
#define SCAN_COUNT	 3
#define SCAN_INTERVAL_US 20000

/* Scans for blockers once. With `without_init`, ssi-init is excluded if the program is its only child. */
static json_t *scan_blockers(const pid_t *pids, bool without_init, json_t *split_conns, json_t *notes,
			     bool checkpoint)
{
	uint64_t pipes[3];
	pid_t root;

	pipes_relay_idle = run.opts.follows;
	migrate_pipes(pipes, checkpoint);
	app_find_pids();
	root = without_init && run.main_pid && ckpt_can_omit_init_process(pids, run.pid, run.main_pid)
		       ? run.main_pid
		       : run.pid;
	return ckpt_find_blockers(pids, pipes, data_dirs_resolve_symlinks(run.opts.data), root,
				  run.opts.ipc_host, split_conns, notes);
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

	json_array_foreach(refusals, i, r) if (!strcmp(field_text(r, "remedy"), CHECK_FOLLOW))
		json_object_set_new(r, "remedy",
				    json_string("make the application close it first; or " CHECK_TOGETHER));
}

/* Removes the refusals of the first scan that a later scan does not repeat. */
static void keep_lasting(json_t *refusals, bool without_init, json_t *split_conns, bool checkpoint)
{
	for (int i = 1; i < SCAN_COUNT && json_array_size(refusals); i++) {
		_free_ pid_t *pids = NULL;
		json_t *again;

		usleep(SCAN_INTERVAL_US);
		pids = app_ns_list_pids(&run.ns);
		again = scan_blockers(pids, without_init, split_conns, NULL, checkpoint);
		for (size_t k = json_array_size(refusals); k--;)
			if (!refused_in(again, json_array_get(refusals, k)))
				json_array_remove(refusals, k);
		json_decref(again);
	}
	if (checkpoint)
		set_checkpoint_remedies(refusals);
}

json_t *migrate_refusals(bool without_init, json_t *split_conns, bool checkpoint)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	json_t *refusals = scan_blockers(pids, without_init, split_conns, NULL, checkpoint);

	keep_lasting(refusals, without_init, split_conns, checkpoint);
	return refusals;
}

static int migrate_conns(char why[CKPT_ERROR_MAX])
{
	int format = 0;

	for (int i = 0; i < SCAN_COUNT && !format; i++) {
		_free_ pid_t *pids = app_ns_list_pids(&run.ns);

		*why = '\0';
		format = ckpt_conns_probe_export_format(pids, why);
	}
	return format;
}

/* The target node does not need the FIFOs that ssi-streams will proxy. */
static void omit_proxied(json_t *files, json_t *split_conns)
{
	char key[PATH_MAX + 1];
	json_t *entry;
	size_t i;

	json_array_foreach(split_conns, i, entry)
	{
		snprintf(key, sizeof(key), "|%s", field_string(entry, "path"));
		json_object_del(files, key);
	}
}

/* Returns the fields of the reply that come from the open files, which are read only once for all of them. */
static json_t *inspect_files(const pid_t *pids, json_t *split_conns, json_t *args, bool checkpoint)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	json_t *notes = field_true(args, "notes") ? json_array() : NULL;
	json_t *refusals = scan_blockers(pids, true, split_conns, notes, checkpoint);
	json_t *reply =
		json_pack("{so so so* sI}", "refusals", refusals, "files",
			  ckpt_list_target_requirements(pids, data_dirs_resolve_symlinks(run.opts.data)),
			  "notes", notes, "memory", (json_int_t)ckpt_memory(pids));

	if (checkpoint)
		migrate_memory_measure(pids, reply);
	else
		migrate_memory_offer(pids, field_true(args, "workers"), reply);
	return reply;
}

pid_t *migrate_pids_without_init(const pid_t *all)
{
	const bool omits = run.main_pid && ckpt_can_omit_init_process(all, run.pid, run.main_pid);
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

static json_t *inspect_size(void)
{
	_free_ pid_t *all = app_ns_list_pids(&run.ns), *pids = migrate_pids_without_init(all);

	return ckpt_count_app_resources(pids);
}

static json_t *inspect(json_t *args)
{
	json_t *split_conns = field_true(args, "streams") ? json_array() : NULL, *reply;
	bool checkpoint = !json_object_get(args, "streams"); /* only a migration has this field */
	char why[CKPT_ERROR_MAX] = "";
	int conns = migrate_conns(why);
	struct fastpath_socket_counts sockets;
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);

	node_names_set(field_string(args, "target_sockets"));
	reply = inspect_files(pids, split_conns, args, checkpoint);
	keep_lasting(json_object_get(reply, "refusals"), true, split_conns, checkpoint);
	omit_proxied(json_object_get(reply, "files"), split_conns);
	if (!checkpoint)
		lock_handover_omit_locks_from_target_check(migrate_exclusive_dirs(),
							   json_object_get(reply, "files"));
	json_object_set_new(reply, "placement", ckpt_tasks_read_cpu_numa_peercred_needs(pids));
	json_object_update_new(reply, json_pack("{so sb si ss si so*}", "cpu", migrate_cpu(), "tracks",
						migrate_tracks(), "conns", conns, "conns_why", why, "notices",
						(int)notice_count(), "parted", split_conns));
	json_object_set_new(reply, "fastpath",
			    json_boolean(fastpath_meets_connection_threshold(pids, &sockets) ||
					 field_true(reply, "workers_pay")));
	json_object_set_new(reply, "fast_sockets", json_pack("[ii]", sockets.ipv4, sockets.ipv6));
	if (!checkpoint)
		json_object_update_new(reply, json_pack("{so* so*}", "size", inspect_size(), "executed",
							rootfs_list_executed_files(pids)));
	ckpt_check_data_dirs_migratable(pids, migrate_data(), reply);
	return reply;
}

void migrate_check(struct supervisor_request rq, json_t *args, int fd)
{
	if (run.state != RUN_RUNNING)
		supervisor_error(rq, NULL, "the application is not running on this node; its state is %s",
				 run_state_name(run.state));
	else
		supervisor_ok(rq, inspect(args));
}
