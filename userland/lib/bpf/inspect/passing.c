// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/passing.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "passing.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"

/* The links keep the programs attached for this supervisor, even after another build has replaced the pins. */
static struct {
	int records, cgroups, inodes;
	typeof((struct passing){}.links) links;
} probe;
static bool is_open;
static __u32 watched;

constexpr size_t PINS = sizeof(probe) / sizeof(int);

static bool open_pins(void)
{
	int *fds = (int *)&probe;

	if (kept_programs_open("passing", passing_DIGEST, fds, PINS))
		return true;
	while (*fds >= 0)
		close(*fds++);
	return false;
}

static bool load(void)
{
	struct passing *loaded = light_skeleton_load(passing);

	if (!loaded || passing__passing_descriptors__attach(loaded) < 0) {
		passing__destroy(loaded);
		return false;
	}
	if (passing__passing_urgent__attach(loaded) < 0) /* its tracepoint needs Linux 6.3 */
		loaded->links.passing_urgent_fd = loaded->links.passing_descriptors_fd;
	probe = (typeof(probe)){loaded->maps.records.map_fd, loaded->maps.cgroups.map_fd,
				loaded->maps.inodes.map_fd, loaded->links};
	kept_programs_pin("passing", "no digest", nullptr,
			  0); /* a part of the pins would belong to another map */
	kept_programs_pin("passing", passing_DIGEST, (int *)&probe, PINS);
	return true;
}

/* Supervisors that start together must not each attach their own programs. */
static bool open_or_load(void)
{
	_close_ int lock = open("/sys/fs/bpf", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	flock(lock, LOCK_EX);
	return open_pins() || load();
}

/* A record is never deleted. The kernel reuses the numbers of namespaces, and a supervisor may be killed anyway. */
void passing_watch(pid_t init, __u64 cgroup_id)
{
	static const struct passing_record empty;
	char path[64];
	struct stat st;

	is_open = is_open || open_pins() || open_or_load();
	snprintf(path, sizeof(path), "/proc/%d/ns/pid", init);
	watched = is_open && stat(path, &st) == 0 ? (__u32)st.st_ino : 0;
	if (watched && bpf_map_update_elem(probe.records, &watched, &empty, BPF_ANY) == 0)
		bpf_map_update_elem(probe.cgroups, &cgroup_id, &watched, BPF_ANY);
}

unsigned int passing_read(struct passing_record *record)
{
	if (!watched || bpf_map_lookup_elem(probe.records, &watched, record) < 0)
		return 0;
	return (unsigned int)MIN(record->n, PASSING_SLOTS);
}

bool passing_has_used(__u32 socket_inode)
{
	return is_open && bpf_map_lookup_elem(probe.inodes, &socket_inode, &(__u8){}) == 0;
}
