// SPDX-License-Identifier: GPL-2.0
#include "userland/run/shadow/observe.h"

#include <sys/param.h>

#include "ckpt/events/events.h"
#include "ckpt/memory/source/sharing.h"
#include "ckpt/proc/fds.h"
#include "ckpt/processes.h"
#include "ckpt/refusals.h"
#include "ckpt/root/cache.h"
#include "ckpt/task/state.h"
#include "userland/lib/bpf/inspect/task_state.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/migrate/migrate_int.h"

#define RESTORER_PIDS 64 /* covers the waiting CRIU and its helpers */

static const char *program_obstacle(void)
{
	_free_ pid_t *pids = must(app_ns_list_pids(&run.ns));
	const pid_t program = app_ns_host_pid(pids, lifecycle_main_pid());
	const struct procfs_stat stat = procfs_stat(program ?: -1);

	if (!stat.resident_pages && stat.threads <= 1)
		return "the program is not running";
	for (const pid_t *p = pids; *p; p++)
		if (procfs_status(*p, "CoreDumping", 0, 0))
			return "a process of the application is crashing";
	return nullptr;
}

const char *observe_obstacle(void)
{
	if (run.state != RUN_RUNNING)
		return "the application is frozen";
	if (cgroup_is_fenced(run.ns.cgroup))
		return "the application is frozen because its node has no lease";
	if (run.opts.data_node[0])
		return "the application is waiting for its data directories";
	return lifecycle_transition() ?: health_doubt() ?: program_obstacle();
}

const char *observe_harm(void)
{
	_free_ pid_t *pids = must(app_ns_list_pids(&run.ns));

	return ckpt_events_find_fragile_call(pids, nullptr);
}

static bool maps_shared(const pid_t *pids, const struct procfs_map *wanted)
{
	for (; *pids; pids++) {
		_procfs_ struct procfs maps = procfs_open(*pids, "maps");
		struct procfs_map map;

		while (procfs_next_map(&maps, &map))
			if (map.perms[3] == 's' && map.device == wanted->device && map.inode == wanted->inode)
				return true;
	}
	return false;
}

static bool can_write_memory_of_application(pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	_free_ pid_t *application = nullptr;
	struct procfs_map map;

	while (procfs_next_map(&maps, &map)) {
		if (!procfs_map_writes_file(&map))
			continue;
		application = application ?: app_ns_list_pids(&run.ns);
		if (maps_shared(application, &map))
			return true;
	}
	return false;
}

static bool holds_semaphore(pid_t pid)
{
	struct task_readers readers;
	_tasks_ state = {0};

	return task_readers_load(&readers) == 0 &&
	       task_snapshot_read_from_kernel(&state, readers.threads, pid) == 0 && state.undos;
}

/* The kernel releases a robust mutex and a SEM_UNDO semaphore when their holder dies, but a takeover would not. */
const char *observe_sessions(void)
{
	_free_ pid_t *pids = app_ns_list_session_pids(&run.ns);

	for (const pid_t *p = pids; *p; p++) {
		if (can_write_memory_of_application(*p))
			return "a process of `netctl enter` shares memory with the application, and may hold "
			       "a lock in it";
		if (holds_semaphore(*p))
			return "a process of `netctl enter` holds a System V semaphore";
	}
	return nullptr;
}

const char *observe_blocker(const struct migration_plan *plan, bool with_transient)
{
	json_auto_t *blockers = migrate_refusals(plan, nullptr);
	static char text[CKPT_ERROR_MAX];
	json_t *blocker;
	size_t i;

	json_array_foreach(blockers, i, blocker)
	{
		if (with_transient || !error_is_transient(blocker)) {
			blocker_describe(blocker, text, sizeof(text));
			return text;
		}
	}
	return nullptr;
}

bool observe_has_worker(void)
{
	for (int i = 0; i < APP_NS_WORKERS; i++)
		if (run.ns.workers[i] && !run.ns.session[i])
			return true;
	return false;
}

json_t *observe_epoch(struct migration_plan *plan)
{
	_free_ pid_t *pids = must(app_ns_list_pids(&run.ns));
	json_auto_t *pipes = migrate_pipes_json(true), *executed = rootfs_list_executed_files(pids);

	migrate_memory_limit_plan(plan);
	plan->without_init = plan->without_init && lifecycle_can_omit_init(pids);
	plan->data_stream = migrate_data() && run.opts.n_data;
	return ENCODE(recv_request, .plan = *plan,
		      .hints = {.pipes = pipes,
				.executed = executed,
				.free_pids = app_ns_find_free_pids(&run.ns),
				.forks_workers = plan->workers});
}

bool observe_hints_fit(const struct restore_hints *hints)
{
	_free_ pid_t *pids = must(app_ns_list_pids(&run.ns));
	json_auto_t *pipes = migrate_pipes_json(true);

	for (const pid_t *p = pids; hints->free_pids && *p; p++) {
		proc_each_thread(e, *p) {
			const pid_t inner = process_pid_in_own_namespace(e.number);

			if (inner >= hints->free_pids && inner < hints->free_pids + RESTORER_PIDS)
				return false;
		}
	}
	return json_equal(pipes, hints->pipes);
}

json_t *observe_program_files(void)
{
	_free_ pid_t *pids = must(app_ns_list_pids(&run.ns));
	json_t *files = json_object();

	for (const pid_t *p = pids; *p; p++) {
		_procfs_ struct procfs maps = procfs_open(*p, "maps");
		struct procfs_map map;

		while (procfs_next_map(&maps, &map))
			if (map.inode && map.perms[2] == 'x' && map.perms[3] == 'p')
				json_object_set_new_nocheck(files, map.path,
							    json_integer((json_int_t)map.inode));
	}
	return files;
}

/* Only forked processes share pages, and measuring that walks their page tables. */
uint64_t observe_memory(void)
{
	_free_ pid_t *pids = migrate_pids();
	uint64_t anonymous = 0, shared_kb = 0;

	for (const pid_t *p = pids; *p; p++) {
		const uint64_t kb = (uint64_t)procfs_status(*p, "RssShmem", 0, 0);

		anonymous += pids[1] ? memory_proportional_bytes(*p) : memory_anonymous_bytes(*p);
		shared_kb = MAX(shared_kb, kb);
	}
	return anonymous + (shared_kb << 10);
}

static uint64_t cpu_ticks(pid_t pid)
{
	const struct procfs_stat stat = procfs_stat(pid ?: -1);

	return stat.user_ticks + stat.system_ticks;
}

uint64_t observe_work(void)
{
	_free_ pid_t *pids = migrate_pids();
	_fclose_ FILE *children = fopen("/proc/thread-self/children", "re");
	const pid_t criu = ckpt_find_tracer(pids);
	uint64_t ticks = criu ? cpu_ticks(criu) + cpu_ticks(procfs_stat(criu).parent) : 0;

	for (pid_t pid; children && fscanf(children, "%d", &pid) == 1;)
		ticks += pid == run.ns.init ? 0 : cpu_ticks(pid);
	return ticks;
}
