// SPDX-License-Identifier: GPL-2.0
/* See listen_filter.h. */
#include "listen_filter.h"

#include <sys/stat.h>

#include <bpf/bpf.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/bpf/bpf_log.h"
#include "userland/lib/proto/options/listen.h"

#include "listen_filter.skel.h"

#define GROUPS_PIN DIP_PIN_DIR "/" LISTEN_GROUPS_MAP

void listen_filter_register(int cgroup_fd)
{
	struct listen_list list;
	_close_ int map = listen_list_of_cgroup(cgroup_fd, &list) ? bpf_obj_get(GROUPS_PIN) : -1;
	struct stat st;
	uint64_t id;

	if (map < 0 || fstat(cgroup_fd, &st) < 0)
		return;
	id = st.st_ino;
	bpf_map_update_elem(map, &id, &list, BPF_ANY);
}

void listen_filter_unregister(uint64_t cgroup_id)
{
	_close_ int map = bpf_obj_get(GROUPS_PIN);

	if (map >= 0)
		bpf_map_delete_elem(map, &cgroup_id);
}

static int attach_programs(int cgroup_fd, const struct listen_list *list)
{
	struct listen_filter *filter;
	struct bpf_program *prog;
	int err = 0;

	bpf_log_begin();
	filter = listen_filter__open_and_load();
	if (!filter) {
		err = -errno;
		bpf_log_report(bpf_log_get());
		return err;
	}
	filter->bss->vips = *list;
	filter->bss->first_ephemeral_port =
		(__u16)value_read("", 32768, "/proc/sys/net/ipv4/ip_local_port_range");
	bpf_object__for_each_program(prog, filter->obj)
	{
		err = err
			      ?: bpf_prog_attach(bpf_program__fd(prog), cgroup_fd,
						 bpf_program__expected_attach_type(prog), BPF_F_ALLOW_MULTI);
	}
	listen_filter__destroy(filter);
	return err;
}

int listen_filter_attach(const char *mount, const char *cgroup, const char *option)
{
	struct listen_list list;
	char path[PATH_MAX];
	_close_ int fd = -1;

	if (!listen_list_parse(option, &list))
		return -EINVAL;
	snprintf(path, sizeof(path), "%s/%s", mount, cgroup);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || fsetxattr(fd, LISTEN_XATTR, &list, sizeof(list), 0) < 0)
		return -errno;
	listen_filter_register(fd);
	return attach_programs(fd, &list);
}
