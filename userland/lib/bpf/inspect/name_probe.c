// SPDX-License-Identifier: GPL-2.0
#include "name_probe.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "names.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

/* The pinned links keep the programs attached, and the programs keep their other maps. */
static struct {
	int subscribed, reports;
	typeof((struct names){}.links) links;
} probe;
static struct ring_buffer *ring;

constexpr size_t PINS = sizeof(probe) / sizeof(int);

static bool open_pins(void)
{
	int *fds = (int *)&probe;

	if (kept_programs_open("names", names_DIGEST, fds, PINS))
		return true;
	while (*fds >= 0)
		close(*fds++);
	return false;
}

static bool load(void)
{
	struct names *loaded = light_skeleton_load(names);

	if (!loaded || names__attach(loaded) != 0) {
		names__destroy(loaded);
		return false;
	}
	probe = (typeof(probe)){loaded->maps.subscribed.map_fd, loaded->maps.reports.map_fd, loaded->links};
	kept_programs_pin("names", "no digest", nullptr,
			  0); /* a part of the pins would belong to other maps */
	kept_programs_pin("names", names_DIGEST, (int *)&probe, PINS);
	return true;
}

int name_probe_start(int (*on_report)(void *unused, void *report, size_t length))
{
	if (open_pins() || load())
		ring = ring_buffer__new(probe.reports, on_report, nullptr, nullptr);
	return ring ? probe.reports : -1;
}

void name_probe_drain(void)
{
	if (ring)
		ring_buffer__consume(ring);
}

static __u32 namespace_inode(pid_t pid, const char *type)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/%s", pid, type);
	return stat(path, &st) < 0 ? 0 : (__u32)st.st_ino;
}

__u32 name_probe_subscribe(pid_t init, __u64 creator)
{
	const struct names_subscription s = {creator, namespace_inode(init, "mnt")};
	const __u32 ns = ring ? namespace_inode(init, "pid") : 0;

	return ns && bpf_map_update_elem(probe.subscribed, &ns, &s, BPF_ANY) == 0 ? ns : 0;
}

void name_probe_unsubscribe(__u32 pid_namespace)
{
	if (ring && pid_namespace)
		bpf_map_delete_elem(probe.subscribed, &pid_namespace);
}

struct names_subscription name_probe_find_subscription(__u32 pid_namespace)
{
	struct names_subscription s = {};

	if (ring)
		bpf_map_lookup_elem(probe.subscribed, &pid_namespace, &s);
	return s;
}
