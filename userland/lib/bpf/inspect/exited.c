// SPDX-License-Identifier: GPL-2.0
#include "exited.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bpf/migrate/exited.h"
#include "exited.lskel.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/light_skeleton.h"

static struct exited_table *exits; /* shared with the probe */

/* NS_GET_PARENT fails for the caller's own namespace, which ends the walk. */
static ino_t namespace_of_living(pid_t pid)
{
	ino_t outermost = 0, below = 0;
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	for (int ns = open(path, O_RDONLY | O_CLOEXEC); ns >= 0;) {
		_close_ int inner = ns;

		below = outermost;
		outermost = fstat(inner, &st) < 0 ? 0 : st.st_ino;
		ns = ioctl(inner, NS_GET_PARENT);
	}
	return below ?: outermost;
}

int exited_start(void)
{
	struct exited *probe = light_skeleton_load(exited);

	exits = probe ? light_skeleton_map_value(probe->maps.table.map_fd, sizeof(*exits)) : nullptr;
	if (!exits)
		return -errno;
	exits->reader = namespace_of_living(getpid());
	return exited__attach(probe);
}

/* The probe runs before the process disappears from /proc, so one of the two sources has the answer. */
ino_t exited_namespace_of(pid_t pid)
{
	ino_t ns = namespace_of_living(pid);
	uint64_t slot = __atomic_load_n(&exits->slots[(uint32_t)pid % EXITED_SLOTS], __ATOMIC_ACQUIRE);

	return ns ?: slot >> 32 == (uint32_t)pid ? (uint32_t)slot : 0;
}
