// SPDX-License-Identifier: GPL-2.0
/*
 * A reading has the cumulative counters of the root cgroup and of each application's cgroup. A sample is
 * the difference between two readings. The root cgroup, unlike /proc/stat, is also right in a container.
 */
#include "load.h"

#include <fcntl.h>
#include <math.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "child.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/placement/drain.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/cpu.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/run_parts.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/membership/member.h"

#define SHORT_MS   300	  /* the shortest interval; a younger sample is reused */
#define POLL_MS	   300000 /* the longest interval between calls of node_load_get_sample_and_refresh() */
#define PROBES_DIR NETD_ETC_DIR "/probe.d"
#define PROBES_MAX 32

/* The cumulative counters, in microseconds. */
static const struct {
	const char *field, *file, *key;
} counters[] = {
	{"cpu", "cpu.stat", "usage_usec "},
	{"cpu_pressure", "cpu.pressure", "total="},
	{"memory_pressure", "memory.pressure", "total="},
	{"io_pressure", "io.pressure", "total="},
};

struct waiter {
	struct waiter *next;
	struct peer_call *call;
};

static struct {
	uv_work_t work;
	unsigned int pending; /* unfinished parts of the current measurement: the readings and the probes */
	struct waiter *waiters;
	json_t *sample, *probed;
	int64_t sample_ms;
	/* The worker owns these during a measurement. */
	json_t *apps, *reading, *measured;
	int64_t reading_ms, window_ms;
} load;

/* ---- readings, in a worker thread ---- */

/* Returns the number after the first occurrence of `key` in a small file, or -1. */
static json_int_t read_number(const char *dir, const char *file, const char *key)
{
	char path[PATH_MAX + 32], text[4096], *at;
	_close_ int fd = -1;
	ssize_t len;

	snprintf(path, sizeof(path), "%s/%s", dir, file);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	len = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);
	text[len > 0 ? len : 0] = '\0';
	at = strstr(text, key);
	return at ? strtoll(at + strlen(key), nullptr, 10) : -1;
}

static json_int_t resident_bytes(const char *dir, const char *below)
{
	char path[PATH_MAX + 64];
	json_int_t pages = 0;
	FILE *f;
	int pid;

	snprintf(path, sizeof(path), "%s/%s/cgroup.procs", dir, below);
	f = fopen(path, "re");
	while (f && fscanf(f, "%d", &pid) == 1)
		pages += (json_int_t)procfs_stat(pid).resident_pages;
	if (f)
		fclose(f);
	return pages * sysconf(_SC_PAGESIZE);
}

/* Returns the memory that a migration copies. Without the memory controller, shared pages count repeatedly. */
static json_int_t app_memory(const char *dir)
{
	json_int_t anon = read_number(dir, "memory.stat", "anon ");

	if (anon >= 0)
		return anon + read_number(dir, "memory.stat", "\nshmem ");
	return resident_bytes(dir, ".") + resident_bytes(dir, SUPERVISOR_FROZEN_GROUP);
}

static json_t *read_usage(const char *dir, json_int_t memory)
{
	json_t *usage = json_pack("{sI}", "memory", memory);

	for (size_t i = 0; i < ARRAY_SIZE(counters); i++)
		json_object_set_new(usage, counters[i].field,
				    json_integer(read_number(dir, counters[i].file, counters[i].key)));
	return usage;
}

static json_t *read_node(json_t *names)
{
	json_int_t total = read_number("/proc", "meminfo", "MemTotal:") * 1024;
	json_int_t available = read_number("/proc", "meminfo", "MemAvailable:") * 1024;
	json_t *node = read_usage(cgroup_root() ?: "", total - available), *apps = json_object(), *name;
	cpu_set_t set[8]; /* 8,192 CPUs, the kernel's maximum */
	char dir[PATH_MAX];
	size_t i;

	json_array_foreach(names, i, name)
	{
		app_cgroup_path(json_string_value(name), dir);
		json_object_set_new(apps, json_string_value(name), read_usage(dir, app_memory(dir)));
	}
	json_object_update_new(
		node, json_pack("{si sI so so}", "cpus",
				sched_getaffinity(0, sizeof(set), set) ? 1 : CPU_COUNT_S(sizeof(set), set),
				"memory_total", total, "platform", cpu_platform(), "apps", apps));
	return node;
}

/* Returns true if `before` has the same applications, and none of them has a new cgroup. */
static bool is_baseline(json_t *before, json_t *now)
{
	json_t *apps = json_object_get(before, "apps"), *usage;
	const char *app;

	json_object_foreach(json_object_get(now, "apps"), app, usage)
	{
		json_t *was = json_object_get(apps, app);

		if (!was || field_number(was, "cpu") > field_number(usage, "cpu"))
			return false;
	}
	return before && json_object_size(apps) == json_object_size(json_object_get(now, "apps"));
}

static void to_rates(json_t *usage, json_t *before, int64_t ms)
{
	for (size_t i = 0; i < ARRAY_SIZE(counters); i++) {
		double us = field_number(usage, counters[i].field) - field_number(before, counters[i].field);
		int64_t per_mille = us > 0 ? (int64_t)us / ms : 0;

		json_object_set_new(usage, counters[i].field, json_real((double)per_mille / 1000));
	}
}

static void measure(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	int64_t now_ms = monotonic_ms(), ms = now_ms - load.reading_ms;
	json_t *before = load.reading, *now = read_node(load.apps), *usage;
	const char *app;

	if (ms < SHORT_MS || ms > load.window_ms || !is_baseline(before, now)) {
		json_decref(before);
		before = now;
		usleep(SHORT_MS * 1000);
		ms = monotonic_ms() - now_ms + 1;
		now_ms += ms;
		now = read_node(load.apps);
	}
	load.reading = json_deep_copy(now);
	load.reading_ms = now_ms;
	to_rates(now, before, ms);
	json_object_foreach(json_object_get(now, "apps"), app, usage)
		to_rates(usage, json_object_get(json_object_get(before, "apps"), app), ms);
	load.measured = now;
	json_decref(before);
}

/* ---- requests, on the event loop ---- */

static void answer(struct peer_call *call)
{
	json_t *reply = json_pack("{sb}", "draining", drain_in_progress());

	json_object_update(reply, load.sample);
	peer_call_send_reply(call, reply);
}

static void part_done(void)
{
	if (--load.pending)
		return;
	json_decref(load.sample);
	load.sample = take_ptr(load.measured);
	load.sample_ms = monotonic_ms();
	json_object_update_new(load.sample, take_ptr(load.probed));
	while (load.waiters) {
		_free_ struct waiter *w = load.waiters;

		load.waiters = w->next;
		answer(w->call);
	}
}

static void on_measured(uv_work_t *work, int status)
{
	json_decref(take_ptr(load.apps));
	part_done();
}

/* Returns NULL if all probes have run successfully. */
static json_t *probe_error(const char *failure)
{
	struct skipped_part part;

	if (failure)
		return json_sprintf("run-parts " PROBES_DIR " %s", failure);
	return run_parts_skipped(PROBES_DIR, &part) ? json_sprintf("%s; %s", part.text, part.remedy)
						    : nullptr;
}

static void on_probed(void *arg, const struct spawn_result *result)
{
	const char *failure = result->failure;
	json_t *probes = json_object();
	char name[64], more, *line, *output = result->output;
	double value;

	while ((line = strsep(&output, "\n"))) {
		if (sscanf(line, "%63[A-Za-z0-9_.-]%*[ \t]%lf %c", name, &value, &more) == 2 &&
		    isfinite(value) && json_object_size(probes) < PROBES_MAX)
			json_object_set_new(probes, name, json_real(value));
		else if (*line && !failure)
			failure = "printed a line that is not NAME NUMBER, or too many lines";
	}
	load.probed = json_pack("{so so*}", "probes", probes, "probe_error", probe_error(failure));
	part_done();
}

static void begin(struct netd *n, int64_t window_ms)
{
	const struct kddm_object *obj;
	char none[] = "";

	if (load.pending)
		return;
	load.pending = 2;
	load.window_ms = window_ms;
	load.apps = json_array();
	kddm_for_each(n->sets.apps, obj)
	{
		if (obj->owner == member_own_node_number(n->member))
			json_array_append_new(load.apps, json_stringn(obj->key, obj->key_len));
	}
	uv_queue_work(n->loop, &load.work, measure, on_measured);
	if (access(PROBES_DIR, F_OK) == 0)
		placement_spawn_operator_program(n->loop, "run-parts", PROBES_DIR, nullptr, on_probed,
						 nullptr);
	else
		on_probed(nullptr, &(struct spawn_result){.output = none});
}

static bool is_younger(int64_t ms)
{
	return load.sample && monotonic_ms() - load.sample_ms < ms;
}

static void peer_load(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct waiter *w = is_younger(SHORT_MS) ? nullptr : must(malloc(sizeof(*w)));

	if (!w) {
		answer(call);
		return;
	}
	*w = (struct waiter){load.waiters, call};
	load.waiters = w;
	begin(arg, (int64_t)DECODE(sample_request, request).window_ms);
}

json_t *node_load_get_sample_and_refresh(struct netd *n)
{
	if (!is_younger(SHORT_MS))
		begin(n, POLL_MS);
	return is_younger(POLL_MS) ? load.sample : nullptr;
}

int node_load_register_peer_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, "load", peer_load, n);
}
