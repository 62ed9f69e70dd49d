// SPDX-License-Identifier: GPL-2.0
/* Loads and queries the BPF probe that detects remapped memory; see remapped.h. */
#include "remapped.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "remapped.skel.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/loaders/bpf_log.h"

#define MINOR_BITS     20      /* minor bits in the kernel's internal dev_t */
#define CLOCK_SLACK_NS 1000000 /* ns */

static struct remapped *probe;
static uint64_t began; /* when watching of this namespace started */

uint64_t remapped_now(void)
{
	return monotonic_ns() - CLOCK_SLACK_NS;
}

static int load(void)
{
	static int failed; /* cached: a failed load is not retried */

	if (probe || failed)
		return failed;
	bpf_log_begin();
	probe = remapped__open_and_load();
	failed = probe ? remapped__attach(probe) : -errno;
	if (!failed)
		return 0;
	remapped__destroy(probe);
	probe = NULL;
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
	if (probe->bss->ns_ino == ns.st_ino && probe->bss->ns_dev == dev)
		return 0;
	probe->bss->ns_dev = dev;
	probe->bss->ns_ino = ns.st_ino;
	began = remapped_now();
	return 0;
}

bool remapped_since(pid_t inner, uint64_t then)
{
	uint32_t key = (uint32_t)inner;
	uint64_t at;

	if (!probe || began > then || probe->bss->lost_at >= then)
		return true;
	if (!inner || probe->bss->last_at < then)
		return probe->bss->last_at >= then;
	return bpf_map_lookup_elem(bpf_map__fd(probe->maps.remapped_at), &key, &at) == 0 && at >= then;
}
