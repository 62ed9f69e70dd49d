// SPDX-License-Identifier: GPL-2.0
#include "name_probe.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "names.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"

static struct names *probe;
static struct ring_buffer *ring;

int name_probe_start(int (*on_report)(void *unused, void *report, size_t length))
{
	probe = light_skeleton_load(names);
	if (probe && names__attach(probe) == 0)
		ring = ring_buffer__new(probe->maps.reports.map_fd, on_report, nullptr, nullptr);
	if (!ring)
		names__destroy(take_ptr(probe));
	return probe ? probe->maps.reports.map_fd : -1;
}

void name_probe_drain(void)
{
	if (probe)
		ring_buffer__consume(ring);
}

static __u32 namespace_inode(pid_t pid, const char *type)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/%s", pid, type);
	return stat(path, &st) < 0 ? 0 : (__u32)st.st_ino;
}

__u32 name_probe_subscribe(pid_t init)
{
	static __u64 serial;
	const struct names_subscription s = {++serial, namespace_inode(init, "mnt")};
	const __u32 ns = probe ? namespace_inode(init, "pid") : 0;

	return ns && bpf_map_update_elem(probe->maps.subscribed.map_fd, &ns, &s, BPF_ANY) == 0 ? ns : 0;
}

void name_probe_unsubscribe(__u32 pid_namespace)
{
	if (probe && pid_namespace)
		bpf_map_delete_elem(probe->maps.subscribed.map_fd, &pid_namespace);
}

bool name_probe_has_lost_reports(__u32 pid_namespace)
{
	struct names_subscription s;

	return probe && bpf_map_lookup_elem(probe->maps.subscribed.map_fd, &pid_namespace, &s) == 0 && s.lost;
}
