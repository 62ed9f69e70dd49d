// SPDX-License-Identifier: GPL-2.0
#include "bind_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "loopback_bind.skel.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/util/cleanup.h"

static struct loopback_bind *loaded;

static int load(int guests, int declared_ports)
{
	_close_ int sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	uint64_t netns;

	if (sock < 0 ||
	    getsockopt(sock, SOL_SOCKET, SO_NETNS_COOKIE, &netns, &(socklen_t){sizeof(netns)}) < 0)
		return -errno;
	loaded->rodata->netns = netns;
	return bpf_map__reuse_fd(loaded->maps.guests, guests) ?: bpf_map__reuse_fd(loaded->maps.declared_ports, declared_ports) ?: loopback_bind__load(loaded);
}

int bind_guard_load(int guests, int declared_ports)
{
	int err;

	loaded = loopback_bind__open();
	err = loaded ? load(guests, declared_ports) : -errno;
	if (err < 0)
		bind_guard_end();
	return err;
}

void bind_guard_end(void)
{
	loopback_bind__destroy(loaded);
	loaded = nullptr;
}

static int attach(const struct bpf_program *program, struct bpf_link **link)
{
	_close_ int root = -1;

	if (*link)
		return 0;
	root = open(cgroup_root() ?: "", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	*link = root < 0 ? nullptr : bpf_program__attach_cgroup(program, root);
	return *link ? 0 : -errno;
}

int bind_guard_set(uint64_t key, bool on)
{
	const uint8_t one = 1;

	if (!loaded)
		return -ENODEV;
	if (!on)
		return bpf_map_delete_elem(bpf_map__fd(loaded->maps.bound_ports), &key);
	return attach(loaded->progs.loopback_bind4, &loaded->links.loopback_bind4) ?: attach(loaded->progs.loopback_bind6, &loaded->links.loopback_bind6) ?: bpf_map_update_elem(bpf_map__fd(loaded->maps.bound_ports), &key, &one, BPF_ANY);
}
