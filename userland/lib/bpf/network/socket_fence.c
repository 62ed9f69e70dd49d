// SPDX-License-Identifier: GPL-2.0
#include "socket_fence.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "socket_fence.skel.h"
#include "userland/lib/bpf/bpf_log.h"
#include "userland/lib/util/cleanup.h"

static struct socket_fence *loaded;
static int cgroup_fd; /* valid while `loaded` is set */

int socket_fence_load(const char *mount, const char *cgroup)
{
	char path[PATH_MAX];
	_close_ int fd = -1;

	socket_fence_close();
	snprintf(path, sizeof(path), "%s/%s", mount, cgroup);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	bpf_log_begin();
	loaded = socket_fence__open_and_load();
	if (!loaded)
		return -errno;
	cgroup_fd = take_fd(fd);
	return 0;
}

static int attach(const struct bpf_program *p)
{
	return bpf_prog_attach(bpf_program__fd(p), cgroup_fd, bpf_program__expected_attach_type(p),
			       BPF_F_ALLOW_MULTI);
}

static int detach(const struct bpf_program *p)
{
	const int err = bpf_prog_detach2(bpf_program__fd(p), cgroup_fd, bpf_program__expected_attach_type(p));

	return err == -ENOENT ? 0 : err;
}

int socket_fence_attach(enum socket_fence_kind kind)
{
	if (!loaded)
		return -EBADF;
	return attach(loaded->progs.fence_out)
		       ?: attach(kind == SOCKET_FENCE_ADDED ? loaded->progs.fence_in
							    : loaded->progs.fence_closed);
}

int socket_fence_fd(void)
{
	return loaded ? bpf_map__fd(loaded->maps.fenced) : -EBADF;
}

int socket_fence_add(int fence, int socket)
{
	const __u32 unused = 0;

	return bpf_map_update_elem(fence, &socket, &unused, BPF_ANY);
}

int socket_fence_detach(void)
{
	if (!loaded)
		return 0;
	return detach(loaded->progs.fence_out) ?: detach(loaded->progs.fence_in) ?: detach(loaded->progs.fence_closed);
}

void socket_fence_close(void)
{
	if (!loaded)
		return;
	detach(loaded->progs.fence_closed);
	socket_fence__destroy(take_ptr(loaded));
	close(cgroup_fd);
}
