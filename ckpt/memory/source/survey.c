// SPDX-License-Identifier: GPL-2.0
/* See survey.h. */
#include "ckpt/memory/source/survey.h"

#include <search.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/memory/source/private_ranges.h"
#include "ckpt/memory/source/segment.h"
#include "ckpt/memory/source/sharing.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/refusal.h"
#include "userland/lib/kernel/write_tracking.h"
#include "userland/lib/bpf/inspect/task_state.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/parallel.h"
#include "userland/lib/util/vector.h"

#define WORTHWHILE_BYTES (4ULL << 20)
#define NOTE_MIN_BYTES	 (64ULL << 20)

/* ---- shared memory ---- */

struct found_segment {
	uint64_t device, inode, kind; /* the key */
	uint64_t size, bytes;	      /* both are 0 if the tracker would not take it */
	unsigned int views;
	bool has_descriptor, has_huge_pages;
};

struct segments {
	void *tree;
	unsigned int taken;
	uint64_t in_memfds, tracked, in_huge_pages, in_huge_sysv;
	struct memory_survey *survey;
};

static int by_key(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct found_segment, size));
}

static struct found_segment *find_segment(struct segments *all, dev_t device, ino_t inode,
					  enum segment_kind kind)
{
	const struct found_segment key = {device, inode, kind};
	struct found_segment **found = tfind(&key, &all->tree, by_key);

	if (!found)
		found = must(
			tsearch(memcpy(must(malloc(sizeof(key))), &key, sizeof(key)), &all->tree, by_key));
	return *found;
}

/* A process may not have touched its segments since it was restored, so its RSS says nothing. */
static void add_view(struct segments *all, pid_t pid, const struct procfs_map *map)
{
	struct found_segment *s = find_segment(all, shm_segment_device_of_mapping(map), map->inode,
					       shm_segment_kind_of_mapping(map));
	struct shared_memory_segment file;
	bool is_taken;

	if (s->views++)
		return;
	is_taken = shm_segment_open_from_mapping(&file, pid, map, false);
	if (s->kind == SEGMENT_MEMFD)
		all->in_memfds += (uint64_t)file.st.st_blocks * S_BLKSIZE;
	if (!is_taken)
		return;
	if (all->taken++ < SEGMENTS_MAX) {
		s->size = file.description.size;
		s->bytes = (uint64_t)file.st.st_blocks * S_BLKSIZE;
		s->has_huge_pages = file.description.huge_shift;
		s->has_descriptor = shm_segment_is_writable_via_fd(&file);
	}
	shm_segment_close(&file);
}

/* A System V segment without a kind is on hugetlbfs, or belongs to the node and is not counted at all. */
static void add_other_view(struct segments *all, const struct procfs_map *map)
{
	if (strncmp(map->path, "/SYSV", 5) == 0 &&
	    !find_segment(all, shm_segment_device_of_mapping(map), map->inode, SEGMENT_SYSV)->views++)
		all->in_huge_sysv += map->end - map->start;
}

static void add_unnamed_file(void *arg, const struct ckpt_process_fd *f)
{
	const uint64_t bytes = (uint64_t)f->st.st_blocks * S_BLKSIZE;
	struct segments *all = arg;

	if (!S_ISREG(f->st.st_mode) || f->st.st_nlink || strncmp(f->link, "/dev/shm/", 9) == 0 ||
	    find_segment(all, f->st.st_dev, f->st.st_ino, SEGMENT_MEMFD)->views++)
		return;
	if (strncmp(f->link, "/memfd:", 7) == 0)
		all->in_memfds += bytes;
	else
		all->survey->bytes[SURVEY_DELETED] += MIN(bytes, (uint64_t)f->st.st_size);
}

static void classify_segment(const void *node, VISIT visit, void *arg)
{
	const struct found_segment *s = *(const struct found_segment *const *)node;
	struct segments *all = arg;

	if ((visit != leaf && visit != postorder) || !s->bytes)
		return;
	all->tracked += s->bytes;
	all->in_huge_pages += s->has_huge_pages ? s->bytes : 0;
	if (s->has_descriptor)
		all->survey->bytes[SURVEY_DESCRIPTOR] += s->bytes;
	else if (shared_memory_choose_tracking_mode(s->views, s->size, s->has_huge_pages) == TRACKING_NONE)
		all->survey->bytes[SURVEY_CROWDED] += s->bytes;
}

/* Returns the bytes that the tracker would take. */
static uint64_t survey_shared(struct memory_survey *s, const pid_t *pids, pid_t ipc_init)
{
	struct segments all = {.survey = s};
	struct procfs_map map;

	shm_segment_init_dev_shm_and_device_ids(ipc_init);
	for (const pid_t *pid = pids; *pid; pid++) {
		_procfs_ struct procfs maps = fds_open_maps(*pid);

		while (procfs_next_map(&maps, &map))
			if (shm_segment_kind_of_mapping(&map))
				add_view(&all, *pid, &map);
			else
				add_other_view(&all, &map);
	}
	fds_for_each(pids, add_unnamed_file, &all);
	twalk_r(all.tree, classify_segment, &all);
	tdestroy(all.tree, free);
	s->bytes[SURVEY_SEGMENTS] =
		bytes_in_excess_of(all.in_memfds + shm_total_posix_and_sysv_bytes(*pids), all.tracked);
	shm_segment_init_dev_shm_and_device_ids(0); /* an open /dev/shm would keep its memory allocated */
	s->footprint.dumped += all.tracked + s->bytes[SURVEY_SEGMENTS];
	/* The pool of hugetlbfs is not a part of the available memory. */
	s->footprint.resident += all.tracked - all.in_huge_pages +
				 bytes_in_excess_of(s->bytes[SURVEY_SEGMENTS], all.in_huge_sysv);
	s->footprint.deleted = s->bytes[SURVEY_DELETED];
	return all.tracked;
}

/* ---- private memory ---- */

static uint64_t sum_of(uint64_t (*measure)(pid_t pid), const pid_t *pids)
{
	uint64_t bytes = 0;

	for (; *pids; pids++)
		bytes += measure(*pids);
	return bytes;
}

struct measured_process {
	pid_t pid;
	struct memory_sharing sharing;
};

struct measurement {
	VECTOR(struct measured_process) processes;
	uint64_t anonymous; /* of all of them */
};

/* The comparison takes time, and only large relatives can have much of a process's memory. */
static void measure_sharing(void *arg, size_t i)
{
	const struct measurement *m = arg;
	struct measured_process *p = &m->processes.at[i];

	if (m->anonymous - p->sharing.own > p->sharing.own / 64)
		p->sharing = memory_sharing_with(p->pid, procfs_stat(p->pid).parent);
}

/* Adds up the anonymous pages that a restore allocates. */
static void survey_sharing(struct memory_survey *s, const pid_t *pids, const pid_t *others)
{
	uint64_t own = 0, with_others = 0;
	struct measurement m = {0};

	for (const pid_t *pid = pids; *pid; pid++) {
		const uint64_t bytes = memory_anonymous_bytes(*pid);

		vector_push(m.processes, (struct measured_process){*pid, {.own = bytes}});
		m.anonymous += bytes;
	}
	parallel_for(m.processes.n, measure_sharing, &m);
	vector_each(p, m.processes) {
		own += p->sharing.own;
		with_others += p->sharing.with_others;
		if (p->pid == *others)
			others++;
		else
			s->bytes[SURVEY_WORKERS] += p->sharing.own;
	}
	vector_free(m.processes);
	s->footprint.dumped += m.anonymous;
	s->footprint.resident += own;
	if (with_others >= NOTE_MIN_BYTES)
		s->growth = bytes_in_excess_of(own, sum_of(memory_proportional_bytes, pids));
}

/* Returns the bytes that the tracker would take. */
static uint64_t survey_private(struct memory_survey *s, const pid_t *pids, uint64_t anonymous)
{
	struct private_ranges_predicted_usage forecast = {0};
	uint64_t tracked = 0;

	for (; *pids; pids++) {
		const uint64_t own = memory_anonymous_bytes(*pids);
		/* Measuring the shared part takes time, and only a large relative can hold much of it. */
		const uint64_t eligible =
			private_memory_trackable_bytes(*pids, bytes_in_excess_of(anonymous, own) > own / 4);
		const uint64_t left = eligible ? private_ranges_predict_untracked_bytes(&forecast, *pids) : 0;

		s->bytes[SURVEY_PROCESSES] += eligible ? 0 : own;
		s->bytes[SURVEY_MAPPINGS] += left;
		tracked += bytes_in_excess_of(eligible, left);
	}
	return tracked;
}

/* ---- the result ---- */

static void leave_shared_to_criu(struct memory_survey *s, uint64_t in_segments)
{
	s->bytes[SURVEY_NO_TRACKER] = in_segments;
	s->bytes[SURVEY_DESCRIPTOR] = s->bytes[SURVEY_WORKERS] = s->bytes[SURVEY_CROWDED] = 0;
}

struct memory_survey memory_survey(const pid_t *pids, const pid_t *others, pid_t ipc_init,
				   bool has_alternative)
{
	const uint64_t anonymous = sum_of(memory_anonymous_bytes, others);
	uint64_t in_segments, tracked = 0;
	const bool has_workers = others != pids;
	struct memory_survey s = {0};
	bool can_track;

	survey_sharing(&s, pids, others); /* first, so that its threads read the maps */
	in_segments = survey_shared(&s, pids, ipc_init);
	s.total = anonymous + in_segments + s.bytes[SURVEY_SEGMENTS];
	can_track = (has_workers || s.total >= WORTHWHILE_BYTES) && write_tracking_works() &&
		    task_flags_reader();
	if (can_track)
		tracked = in_segments + survey_private(&s, others, anonymous);
	s.pays =
		can_track && (has_workers || tracked >= WORTHWHILE_BYTES) &&
		(!has_alternative || tracked >= anonymous / 2 || (has_workers && anonymous < NOTE_MIN_BYTES));
	if (!s.pays)
		leave_shared_to_criu(&s, in_segments);
	for (enum survey_cause c = 0; c < SURVEY_DELETED; c++) {
		s.frozen += s.bytes[c] / (c <= SURVEY_CROWDED ? COMPARE_SPEEDUP : 1);
		s.footprint.untracked += c <= SURVEY_CROWDED ? 0 : s.bytes[c];
	}
	return s;
}

struct footprint memory_survey_footprint(const pid_t *pids, pid_t ipc_init)
{
	struct memory_survey s = {0};

	survey_shared(&s, pids, ipc_init);
	survey_sharing(&s, pids, pids);
	return s.footprint;
}

static void add_growth_note(uint64_t growth, json_t *notes)
{
	char reason[192];

	snprintf(reason, sizeof(reason),
		 "the application needs %llu MB more memory after the migration, because each process gets "
		 "its own copy of the pages that it shares with others but not with its parent",
		 (unsigned long long)growth >> 20);
	migration_check_add(&(struct migration_check){.notes = notes}, KIND_PERFORMANCE, 0, -1, "", reason,
			    "let the parent replace its children first");
}

void memory_survey_add_notes(const struct memory_survey *s, json_t *notes)
{
	static const struct {
		const char *memory, *remedy;
	} texts[SURVEY_CAUSES] = {
		[SURVEY_DESCRIPTOR] = {"in memfds or files in /dev/shm",
				       "use anonymous or System V shared memory"},
		[SURVEY_WORKERS] = {"that worker processes do not share with their parent",
				    "migrate when the application has fewer or smaller worker processes"},
		[SURVEY_CROWDED] = {"of shared memory whose page tables would not fit into the free memory",
				    "migrate when the application has fewer processes"},
		[SURVEY_PROCESSES] = {"in processes that are small, are stopped or share memory after fork()",
				      "migrate when the application has fewer such processes"},
		[SURVEY_MAPPINGS] = {"in the main stack, in private mappings of files or hugetlbfs, or in "
				     "small or sparse mappings",
				     "keep large data in large anonymous mappings"},
		[SURVEY_SEGMENTS] =
			{"of shared memory that is unmapped, deleted, in small segments or in SHM_HUGETLB "
			 "segments",
			 "remove the files in /dev/shm and the segments that the application does not need"},
		[SURVEY_NO_TRACKER] = {"of shared memory that the memory tracker does not handle",
				       "see `netctl check`"},
		[SURVEY_DELETED] = {"in deleted files that are still open",
				    "keep large files under a name in a data directory"},
	};
	char reason[256];

	for (enum survey_cause c = 0; c < SURVEY_CAUSES; c++) {
		if (s->bytes[c] < NOTE_MIN_BYTES)
			continue;
		snprintf(reason, sizeof(reason), "%llu MB %s are %s during the freeze",
			 (unsigned long long)s->bytes[c] >> 20, texts[c].memory,
			 c <= SURVEY_CROWDED ? "compared" : "copied");
		migration_check_add(&(struct migration_check){.notes = notes}, KIND_DURATION, 0, -1, "",
				    reason, texts[c].remedy);
	}
	if (s->growth >= NOTE_MIN_BYTES)
		add_growth_note(s->growth, notes);
}
