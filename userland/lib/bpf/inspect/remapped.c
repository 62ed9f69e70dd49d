// SPDX-License-Identifier: GPL-2.0
/* Loads and queries the BPF probe that detects remapped memory; see remapped.h. */
#include "remapped.h"

#include <errno.h>
#include <linux/perf_event.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "bpf/migrate/remapped.h"
#include "remapped.lskel.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define MINOR_BITS     20      /* minor bits in the kernel's internal dev_t */
#define CLOCK_SLACK_NS 1000000 /* ns */

static struct remapped *probe;
static struct remap_watch *watch; /* shared with the probe */
static uint64_t began;		  /* when watching of this namespace started */

uint64_t remapped_now(void)
{
	return monotonic_ns() - CLOCK_SLACK_NS;
}

/* A light skeleton cannot attach to a kprobe. Returns the fd that keeps the program attached, or -errno. */
static int attach_kprobe(int program)
{
	const struct perf_event_attr attr = {
		.size = sizeof(attr),
		.type = (__u32)value_read("", PERF_TYPE_MAX, "/sys/bus/event_source/devices/kprobe/type"),
		.kprobe_func = (uintptr_t)REMAP_FUNCTION,
	};
	_close_ int event = (int)syscall(SYS_perf_event_open, &attr, -1, 0, -1, PERF_FLAG_FD_CLOEXEC);

	return event < 0 || ioctl(event, PERF_EVENT_IOC_SET_BPF, program) < 0 ? -errno : take_fd(event);
}

static int load(void)
{
	static int failed; /* cached: a failed load is not retried */

	if (probe || failed)
		return failed;
	probe = light_skeleton_load(remapped);
	watch = probe ? light_skeleton_map_value(probe->maps.watch.map_fd, sizeof(*watch)) : nullptr;
	failed = watch ? attach_kprobe(probe->progs.note_remap.prog_fd) : -errno;
	if (failed >= 0)
		return failed = 0;
	if (watch)
		munmap(watch, sizeof(*watch));
	remapped__destroy(probe);
	probe = nullptr;
	return failed;
}

int remapped_watch(pid_t pid)
{
	char path[64];
	struct stat ns;
	uint64_t dev;
	int err = load();

	if (err)
		return err;
	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	if (stat(path, &ns) < 0)
		return -errno;
	dev = (uint64_t)major(ns.st_dev) << MINOR_BITS | minor(ns.st_dev);
	if (watch->ns_ino == ns.st_ino && watch->ns_dev == dev)
		return 0;
	watch->ns_dev = dev;
	watch->ns_ino = ns.st_ino;
	began = remapped_now();
	return 0;
}

bool remapped_since(pid_t inner, uint64_t then)
{
	uint32_t key = (uint32_t)inner;
	uint64_t at;

	if (!probe || began > then || watch->lost_at >= then)
		return true;
	if (!inner || watch->last_at < then)
		return watch->last_at >= then;
	return bpf_map_lookup_elem(probe->maps.remapped_at.map_fd, &key, &at) == 0 && at >= then;
}
