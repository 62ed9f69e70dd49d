// SPDX-License-Identifier: GPL-2.0
/* See capacity.h. */
#include "capacity.h"

#include <sys/param.h>

#include "requirements.h"
#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/free_memory.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/system/loop/later.h"

#define FLOOR	      (16ULL << 20) /* an arrival ends when less than this is left */
#define OVERHEAD      (16ULL << 20) /* of CRIU and the supervisor */
#define TABLES_SHARE  256	    /* of the memory, for its page tables */
#define FASTEST_IN_MS (8ULL << 20)  /* the watch assumes that the memory cannot fill faster */
#define WATCH_MIN_MS  5
#define WATCH_MAX_MS  200
#define WATCH_REST    20 /* times its own CPU time, so that it does not starve the restore on a slow node */

#define REMEDY "free memory on that node, or choose another node; see `netctl load`"

static struct arrival *arrivals; /* the oldest one is first */
static struct later *timer;

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static unsigned long long mb(uint64_t bytes)
{
	return (bytes + (1 << 19)) >> 20;
}

/* ---- the supply ---- */

enum pool { POOL_NODE, POOL_SLICE, POOLS };

struct supply {
	struct free_memory node;
	uint64_t free[POOLS];	  /* with swap */
	uint64_t promised[POOLS]; /* to the arrivals that have been counted */
};

/* The root cgroup has a limit if the node is a container. */
static struct supply read_supply(void)
{
	struct supply s = {free_memory_of_node("/proc")};
	const char *root = cgroup_root() ?: "";
	char slice[PATH_MAX];

	snprintf(slice, sizeof(slice), "%.4000s/" APP_SLICE, root);
	s.free[POOL_NODE] = free_memory_of_cgroup(root, s.node.swap);
	if (s.node.ram != FREE_MEMORY_UNLIMITED) {
		s.node.ram += free_memory_of_cpus("/proc");
		s.free[POOL_NODE] = MIN(s.free[POOL_NODE], s.node.ram + s.node.swap);
	}
	s.free[POOL_SLICE] = free_memory_of_cgroup(slice, s.node.swap);
	return s;
}

static uint64_t need_in(enum pool pool, struct memory_need need)
{
	return need.app + (pool == POOL_NODE ? need.staged : 0);
}

/* Images, data and shared memory have different owners, so all new memory of that kind counts as arrived. */
static void count_arrival(struct supply *s, const struct arrival *a)
{
	const uint64_t arrived = app_cgroup_anonymous_bytes(a->app) + minus(s->node.shmem, a->shmem_before);

	for (enum pool p = 0; p < POOLS; p++)
		s->promised[p] += minus(need_in(p, a->need), arrived);
}

/* ---- admission ---- */

static const char *const shortage[POOLS] = {"the node has only", "the limit of " APP_SLICE " leaves only"};
static const char *const remedies[POOLS] = {REMEDY, "raise MemoryMax= and MemoryHigh= of " APP_SLICE
						    " on that node, or choose another node"};

static uint64_t with_margin(enum pool pool, struct memory_need need)
{
	return need_in(pool, need) + need.app / TABLES_SHARE + OVERHEAD + FLOOR;
}

static bool refuse_in(const struct supply *s, enum pool p, struct memory_need need, json_t *refusals)
{
	char reason[256], staged[64] = "", promised[80] = "";

	if (with_margin(p, need) <= minus(s->free[p], s->promised[p]))
		return false;
	if (p == POOL_NODE && mb(need.staged))
		snprintf(staged, sizeof(staged), " (%llu MB for images and data in tmpfs)", mb(need.staged));
	if (mb(s->promised[p]))
		snprintf(promised, sizeof(promised), ", and other arriving applications need %llu MB",
			 mb(s->promised[p]));
	snprintf(reason, sizeof(reason),
		 "the application needs %llu MB of memory%s, but %s %llu MB available%s",
		 mb(with_margin(p, need)), staged, shortage[p], mb(s->free[p]), promised);
	move_check_add(refusals, KIND_TARGET_MEMORY, "", remedies[p], reason);
	return true;
}

static uint64_t own_limit(json_t *desc, const char *option)
{
	json_t *value = json_object_get(json_object_get(desc, "settings"), option)
				?: json_object_get(json_object_get(desc, "unit_limits"), option);

	return value ? (uint64_t)json_integer_value(value) : FREE_MEMORY_UNLIMITED; /* which is also -1 */
}

/* An application exceeds its own limit here if it was swapped out, or if it loses the sharing of pages. */
static void check_own_limit(uint64_t need, uint64_t swap, json_t *desc, json_t *refusals)
{
	const uint64_t max = own_limit(desc, "memory-max");
	char reason[192];

	swap = MIN(swap, own_limit(desc, "swap-max"));
	if (minus(need, swap) <= max || !cgroup_shows(cgroup_root() ?: "", "cgroup.controllers", "memory"))
		return;
	snprintf(reason, sizeof(reason),
		 "the application needs %llu MB of memory on this node, but its limit is %llu MB, and it can "
		 "use %llu MB of swap",
		 mb(need), mb(max), mb(swap));
	move_check_add(refusals, KIND_TARGET_MEMORY, "",
		       "start it again with a higher --memory-max, or add swap space there", reason);
}

void capacity_check(struct memory_need need, json_t *desc, json_t *refusals, json_t *notes)
{
	struct supply s = read_supply();
	const uint64_t all = need_in(POOL_NODE, need);
	char reason[160];

	check_own_limit(need.app, s.node.swap, desc, refusals);
	for (const struct arrival *a = arrivals; a; a = a->next)
		count_arrival(&s, a);
	if (refuse_in(&s, POOL_NODE, need, refusals) || refuse_in(&s, POOL_SLICE, need, refusals) ||
	    all <= s.node.ram)
		return;
	snprintf(reason, sizeof(reason),
		 "the target node will swap, because the application needs %llu MB and %llu MB of RAM are "
		 "available",
		 mb(all), mb(s.node.ram));
	move_check_add(notes, KIND_PERFORMANCE, "", REMEDY, reason);
}

json_t *capacity_refuse(struct memory_need need)
{
	json_auto_t *refusals = json_array();
	json_t *blocker;

	capacity_check(need, nullptr, refusals, nullptr);
	blocker = json_array_get(refusals, 0);
	return blocker ? error_new(KIND_TARGET_MEMORY, field_text(blocker, "remedy"),
				   field_text(blocker, "reason"))
		       : nullptr;
}

/* ---- the watch ---- */

static bool abort_if_short(const struct supply *s, enum pool p, struct arrival *a)
{
	json_auto_t *blockers = nullptr;
	char reason[192];

	if (s->free[p] >= MAX(s->promised[p], FLOOR))
		return false;
	snprintf(reason, sizeof(reason),
		 "memory is running out: %s %llu MB available, and at least %llu MB are still needed",
		 shortage[p], mb(s->free[p]), mb(MAX(s->promised[p], FLOOR)));
	blockers = json_array();
	move_check_add(blockers, KIND_TARGET_MEMORY, "", remedies[p], reason);
	capacity_end_arrival(a);
	a->abort(a->arg, json_array_get(blockers, 0));
	return true;
}

/* Measuring what has arrived takes time, so it is omitted while all needs fit a second time. */
static bool is_ample(const struct supply *s)
{
	struct memory_need all = {.app = FLOOR};

	for (const struct arrival *a = arrivals; a; a = a->next)
		all = (struct memory_need){all.app + a->need.app, all.staged + a->need.staged};
	return s->free[POOL_NODE] >= need_in(POOL_NODE, all) && s->free[POOL_SLICE] >= all.app;
}

/* Older arrivals have precedence. */
static void watch(void *loop)
{
	const int64_t begun_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
	struct supply s = read_supply();
	uint64_t ms = minus(MIN(s.free[POOL_NODE], s.free[POOL_SLICE]), FLOOR) / FASTEST_IN_MS;

	timer = nullptr;
	for (struct arrival *a = is_ample(&s) ? nullptr : arrivals; a; a = a->next) {
		count_arrival(&s, a);
		if (abort_if_short(&s, POOL_NODE, a) || abort_if_short(&s, POOL_SLICE, a))
			break;
	}
	ms = MAX(ms, (uint64_t)(clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - begun_ns) * WATCH_REST / 1000000);
	if (arrivals && !timer)
		timer = deferred_call_schedule(loop, MIN(MAX(ms, WATCH_MIN_MS), WATCH_MAX_MS), watch, loop);
}

static struct arrival **link_to(const struct arrival *a)
{
	struct arrival **link = &arrivals;

	while (*link && *link != a)
		link = &(*link)->next;
	return link;
}

void capacity_begin_arrival(uv_loop_t *loop, struct arrival *a)
{
	a->shmem_before = free_memory_of_node("/proc").shmem;
	a->next = nullptr;
	*link_to(nullptr) = a;
	timer = timer ?: deferred_call_schedule(loop, WATCH_MIN_MS, watch, loop);
}

void capacity_end_arrival(struct arrival *a)
{
	struct arrival **link = link_to(a);

	if (*link)
		*link = a->next;
	if (!arrivals)
		deferred_call_cancel(&timer);
}
