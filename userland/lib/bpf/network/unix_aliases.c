// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/network/unix_aliases.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>

#include "unix_aliases.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/util/cleanup.h"

static struct unix_aliases *loaded;

bool unix_aliases_load(void)
{
	LIBBPF_OPTS(bpf_test_run_opts, once);

	loaded = light_skeleton_load(unix_aliases);
	return loaded && bpf_prog_test_run_opts(loaded->progs.learn_node.prog_fd, &once) == 0;
}

/* The programs of the node pay for the hooks only after the first alias or guard. */
static bool attach(void)
{
	static bool is_attached;
	_close_ int root = is_attached ? -1 : open(cgroup_root() ?: "", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const typeof(loaded->progs) *p = &loaded->progs;

	is_attached =
		is_attached ||
		(bpf_link_create(p->on_connect.prog_fd, root, BPF_CGROUP_UNIX_CONNECT, nullptr) >= 0 &&
		 bpf_link_create(p->on_send.prog_fd, root, BPF_CGROUP_UNIX_SENDMSG, nullptr) >= 0 &&
		 bpf_link_create(p->on_receive.prog_fd, root, BPF_CGROUP_UNIX_RECVMSG, nullptr) >= 0 &&
		 bpf_link_create(p->on_own_name.prog_fd, root, BPF_CGROUP_UNIX_GETSOCKNAME, nullptr) >= 0 &&
		 bpf_link_create(p->on_peer_name.prog_fd, root, BPF_CGROUP_UNIX_GETPEERNAME, nullptr) >= 0);
	return is_attached;
}

static void set_or_delete(int map, const void *key, const void *value)
{
	if (value)
		bpf_map_update_elem(map, key, value, BPF_ANY);
	else
		bpf_map_delete_elem(map, key);
}

void unix_aliases_set_scope(uint64_t cgroup, uint32_t scope, uint32_t home)
{
	if (!loaded)
		return;
	set_or_delete(loaded->maps.homes.map_fd, &scope, home ? &home : nullptr);
	set_or_delete(loaded->maps.guests.map_fd, &cgroup, home ? &scope : nullptr);
}

bool unix_aliases_show(const struct unix_alias *alias, const struct unix_real_name *name)
{
	return loaded && attach() &&
	       bpf_map_update_elem(loaded->maps.real_names.map_fd, alias, name, BPF_ANY) == 0;
}

void unix_aliases_divert(const struct unix_real_name *name, const struct unix_alias *alias)
{
	if (loaded)
		set_or_delete(loaded->maps.aliases.map_fd, name, alias);
}

void unix_aliases_guard(const struct unix_real_name *name, const struct unix_guard *guard)
{
	if (loaded && attach())
		set_or_delete(loaded->maps.guards.map_fd, name, guard);
}
