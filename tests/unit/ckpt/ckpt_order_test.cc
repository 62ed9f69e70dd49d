/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the order of the steps of a dump and a restore, with all steps stubbed. After a step fails, no
 * further step runs and CRIU is told to roll back.
 */
#include <cerrno>
#include <cstdio>
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <string>
#include <vector>

extern "C" {
#include "ckpt/criu/adopt.h"
#include "ckpt/criu/criu.h"
#include "ckpt/criu/oom_score.h"
#include "ckpt/datadir/data.h"
#include "ckpt/events/events.h"
#include "ckpt/images/images.h"
#include "ckpt/job.h"
#include "ckpt/tracker.h"
#include "ckpt/criu/fixups.h"
#include "ckpt/files/paths.h"
#include "ckpt/files/round_files.h"
#include "ckpt/processes.h"
#include "ckpt/proc/namespaces.h"
#include "ckpt/sockets/inet/windows.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/bpf/network/lo_block.h"
}

static std::vector<std::string> done;
static std::string fails;

static int step(const std::string &name)
{
	done.push_back(name);
	return name == fails ? -EIO : 0;
}

extern "C" {
bool spaces_join(pid_t, bool)
{
	return true;
}
int rootfs_mount_data_independent_parts(char[CKPT_ERROR_MAX])
{
	return 0;
}
void rootfs_load_files_into_page_cache(json_t *)
{
}
int rootfs_mount_proc(pid_t, bool, char[CKPT_ERROR_MAX])
{
	return 0;
}
int app_volume_flush(bool, char[CKPT_ERROR_MAX])
{
	return 0;
}
int rootfs_mount_volume_and_assemble_root(char[CKPT_ERROR_MAX])
{
	return 0;
}
json_t *fsnotify_list_overlay_watch_paths(const pid_t *, char *const *, bool *)
{
	return nullptr;
}
bool spaces_ipc_empty(void)
{
	return step("the IPC namespace is empty") == 0;
}
int criu_start_process(struct criu_process *c, struct ckpt_job *j, enum criu_req_type)
{
	c->job = j;
	c->sock = -1;
	return step("CRIU starts");
}
int criu_run_until_notification(struct criu_process *, const char *point)
{
	return step(point);
}
void criu_set_realtime_priority(const struct criu_process *)
{
}
void ckpt_prefault_own_stack_and_heap(void)
{
}
int criu_finish_or_roll_back(struct criu_process *, int err)
{
	done.push_back(err ? "CRIU undoes" : "CRIU ends");
	return err ? -ECANCELED : 0;
}
int ckpt_save_file_owners_and_runtime_files(const pid_t *, char *const *, const char *, json_t *, bool,
					    char[CKPT_ERROR_MAX])
{
	return step("files");
}
bool ckpt_can_omit_init_process(const pid_t *, pid_t, pid_t)
{
	return true;
}
char *const *data_dirs_resolve_symlinks(char *const *dirs)
{
	return dirs;
}
int data_dirs_archive_precopy_round(const char *, const char *, char *const *, bool, bool,
				    char[CKPT_ERROR_MAX])
{
	return step("the last round of directories");
}
int data_dirs_archive_to_images(const char *, char *const *, char[CKPT_ERROR_MAX])
{
	return step("directories");
}
int data_dirs_write_stream_marker_to_images(const char *, char[CKPT_ERROR_MAX])
{
	return step("streamed directories");
}
bool data_dirs_images_have_stream_marker(const char *)
{
	return false;
}
int data_dirs_save_resolved_paths(const char *, char *const *, char[CKPT_ERROR_MAX])
{
	return step("their names");
}
int dev_shm_archive_to_images(const char *, char[CKPT_ERROR_MAX])
{
	return step("shared memory");
}
int lo_block_set(int, enum lo_block_mode way)
{
	return way ? step("block loopback") : (done.push_back("unblock loopback"), 0);
}
int dev_shm_extract_from_images(const char *, char[CKPT_ERROR_MAX])
{
	return step("shared memory");
}
void aio_set_bpf_counter_program(unsigned int)
{
}
int aio_await_idle(pid_t, char[CKPT_ERROR_MAX])
{
	return step("AIO requests");
}
int data_hardlinks_save_across_dirs(const char *, char *const *, char[CKPT_ERROR_MAX])
{
	return 0;
}
int data_hardlinks_restore_across_dirs(const char *, char *const *, char[CKPT_ERROR_MAX])
{
	return 0;
}
void memory_tracker_pass_flags_reader_to_criu(unsigned int)
{
}
void memory_tracker_notify_dump_phase(int, enum tracker_news news)
{
	step(news == TRACKER_FROZEN ? "tracker: frozen" : "tracker: dumped");
}
int memory_tracker_await_reply(int, struct memory_tracker_byte_totals *, char[CKPT_ERROR_MAX])
{
	return step(done.back() == "shared memory" ? "the last pages" : "the plan");
}
int ckpt_patch_mappings_noreserve(const char *)
{
	return step("reserved memory");
}
void ckpt_events_before_round(void)
{
}
void ckpt_events_before_dump(struct ckpt_job *, const pid_t *)
{
}
void ckpt_events_frozen(const pid_t *)
{
}
int ckpt_events_save(struct ckpt_job *)
{
	return 0;
}
void ckpt_events_before_restore(const struct ckpt_job *)
{
}
int ckpt_events_patch(struct ckpt_job *)
{
	return step("timers");
}
int oom_score_restore(const char *, char *)
{
	return 0;
}
void ckpt_events_continue_pids(const struct ckpt_job *)
{
}
int ckpt_events_load(struct ckpt_job *)
{
	return 0;
}
int unix_listeners_mark_external_in_images(const char *, const char *)
{
	return step("listening sockets");
}
int external_pipes_patch_images(const char *)
{
	return step("pipes");
}
int called_accept(const pid_t *, char[CKPT_ERROR_MAX])
{
	return step("who was called");
}
int closed_pipes_restore(const char *, const char *)
{
	return 0;
}
int home_sockets_create_proxies(ckpt_job *)
{
	return step("names of its home");
}
int adopt_mark(const char *, pid_t)
{
	return step("orphans");
}
int criu_image_read_whole_file(int, const char *, unsigned char **, size_t *)
{
	return -ENOENT;
}
int socket_state_patch_criu_images(const char *)
{
	return 0;
}
int socket_state_mark_bound_names(const char *)
{
	return 0;
}
int peercred_plan_build_from_images(const char *, char[CKPT_ERROR_MAX])
{
	return 0;
}
int ckpt_patch_pagemaps_for_old_criu(const char *)
{
	return 0;
}
int ckpt_tasks_patch_apparmor_caps(const char *)
{
	return 0;
}
void ckpt_patch_interrupted_polls_in_images(const char *)
{
}
int ckpt_create_target_runtime_files(const char *, bool, char[CKPT_ERROR_MAX])
{
	return step("runtime files");
}
int data_dirs_extract_to_staging(const char *, char *const *, char[CKPT_ERROR_MAX])
{
	return step("directories");
}
int data_dirs_apply_precopy_round(const char *, char *const *, bool, bool, char[CKPT_ERROR_MAX])
{
	return step("the last round of directories");
}
int data_dirs_sync_to_disk(char *const *)
{
	return fails == "the disk" ? -EIO : 0; /* runs in a child process */
}
int ckpt_resolve_file_paths_in_images(const char *, char *const *, json_t *, char[CKPT_ERROR_MAX])
{
	return step("names");
}
int workers_resolve_target_file_paths(const char *, char *const *, json_t *, char[CKPT_ERROR_MAX])
{
	return 0;
}
int ckpt_reserve_unix_socket_paths(const char *, char[CKPT_ERROR_MAX])
{
	return step("places");
}
int ckpt_set_mounts_nosymfollow(bool on)
{
	return step(on ? "no links" : "links again");
}

int sandbox_bind_mounts(char[CKPT_ERROR_MAX])
{
	return 0;
}

int sandbox_apply_mount_attrs(char[CKPT_ERROR_MAX])
{
	return 0;
}

void memory_refuse_stream(int, const char *)
{
}

void fastpath_prepare_export(const pid_t *)
{
}
int fastpath_export_outer(const pid_t *, const pid_t *, const char *, void *, char *)
{
	return 0;
}
int inner_sockets_save(const pid_t *, void *, const char *, char *)
{
	return 0;
}
int written_files_save(ckpt_job *, const pid_t *)
{
	return 0;
}
json_t *round_files_load(const char *)
{
	return nullptr;
}
int written_files_verify(ckpt_job *)
{
	return 0;
}
int fastpath_export_sockets(const pid_t *, const char *, bool, char[CKPT_ERROR_MAX])
{
	return 0;
}
int fastpath_restore_begin_connecting(const char *, enum ckpt_tcp, char[CKPT_ERROR_MAX])
{
	return 0;
}
int fastpath_restore_await_sockets_installed(char[CKPT_ERROR_MAX])
{
	return 0;
}
void fastpath_activate_restored_sockets(void)
{
}
void windows_announce(const char *)
{
	done.push_back("windows");
}
int ckpt_check_file_locks_available(const char *, char[CKPT_ERROR_MAX])
{
	return step("locks");
}
void precopy_round_build_dir_path(char *out, size_t size, const char *dir, unsigned int round)
{
	snprintf(out, size, "%s/%u", dir, round);
}
/* The test must not touch the PID settings or namespaces of the host. */
FILE *__wrap_fopen(const char *, const char *)
{
	return nullptr;
}
int __wrap_unshare(int)
{
	return 0;
}
}

static int reached(struct ckpt_job *, enum ckpt_point at)
{
	static const std::map<enum ckpt_point, const char *> names = {
		{CKPT_PREPARED, "prepared"},	   {CKPT_READY, "word: ready"}, {CKPT_FROZEN, "frozen"},
		{CKPT_UNPACKED, "word: in place"}, {CKPT_HELD, "word: held"},	{CKPT_COULD_RUN, "word: run"},
		{CKPT_RESUMES, "resumes"},	   {CKPT_RUNS, "runs"},		{CKPT_FAILED, "failed"}};

	return step(names.at(at));
}

class Order : public ::testing::Test {
      protected:
	char dir[8] = "/data", *dirs[2] = {dir, nullptr};
	struct ckpt_job j = {};

	void SetUp() override
	{
		j.dir = "/images";
		j.data = dirs;
		j.copy_data = j.own_ipc = j.fresh_ipc = true;
		j.memory = -1;
		j.streams = "app";
		j.init = j.root = 2;
		j.reached = reached;
	}
	/* Runs the job once without errors, then once per step with that step failing. */
	void expect(const std::vector<std::string> &steps, int (*job)(struct ckpt_job *),
		    const std::vector<std::string> &undo)
	{
		std::vector<std::string> all = steps;

		done.clear();
		fails = "";
		all.push_back("CRIU ends");
		EXPECT_EQ(0, job(&j));
		EXPECT_EQ(all, done);
		for (size_t i = 0; i < steps.size(); i++) {
			std::vector<std::string> some(steps.begin(), steps.begin() + (long)i + 1);

			/* These steps cannot fail the job. */
			if (steps[i] == "prepared" || steps[i] == "links again" || steps[i] == "windows" ||
			    steps[i].rfind("tracker:", 0) == 0)
				continue;
			done.clear();
			fails = steps[i];
			some.insert(some.end(), undo.begin(), undo.end());
			EXPECT_NE(0, job(&j)) << fails;
			EXPECT_EQ(some, done) << fails;
		}
	}
};

TEST_F(Order, DumpSteps)
{
	expect({"CRIU starts", CRIU_SET_UP, "word: ready", CRIU_ALL_STOPPED, "AIO requests",
		"tracker: frozen", "block loopback", "frozen", "the IPC namespace is empty", "files",
		"who was called", "the plan", CRIU_WRITTEN, "tracker: dumped", "directories", "their names",
		"shared memory", "the last pages", "word: held"},
	       ckpt_dump_app, {"unblock loopback", "CRIU undoes"});
}

TEST_F(Order, RestoreSteps)
{
	expect({"prepared",
		"CRIU starts",
		"word: ready",
		"shared memory",
		"reserved memory",
		"orphans",
		"timers",
		"names of its home",
		"runtime files",
		"directories",
		"word: in place",
		"names",
		"listening sockets",
		"pipes",
		"places",
		"no links",
		"locks",
		CRIU_RESTORED,
		"word: held",
		CRIU_COULD_RUN,
		"links again",
		"word: run",
		"windows",
		"resumes",
		CRIU_RUNS,
		"runs"},
	       ckpt_restore_app, {"CRIU undoes"});
}

TEST_F(Order, SyncFailureAbortsRestore)
{
	done.clear();
	fails = "the disk";
	EXPECT_NE(0, ckpt_restore_app(&j));
	EXPECT_STREQ("cannot sync the data directories to disk", j.error);
	EXPECT_EQ("CRIU undoes", done.back());
	EXPECT_EQ(CRIU_RESTORED, done[done.size() - 2]);
}

TEST_F(Order, AfterPreCopyOnlyFinalIterationRemains)
{
	j.rounds = 3;
	done.clear();
	fails = "the last round of directories";
	EXPECT_NE(0, ckpt_dump_app(&j));
	EXPECT_EQ("the last round of directories", done[done.size() - 3]);
	done.clear();
	EXPECT_NE(0, ckpt_restore_app(&j));
	EXPECT_EQ("the last round of directories", done[done.size() - 2]);
}
