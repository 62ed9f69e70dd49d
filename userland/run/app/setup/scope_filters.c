// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/scope_filters.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>

#include "ckpt/root/app_volume.h"
#include "userland/lib/proto/volume.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/run.h"

/* systemd only logs a filter that it cannot attach. */
int scope_filters_verify(void)
{
	_free_ char *dir = must_format("%s/%s", cgroup_mount(), run.ns.cgroup);
	_close_ int fd = -1;
	__u32 flags, count = 0;

	if (!json_object_get(run.ns.terms.filters, "IPAddressDeny"))
		return 0;
	fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (bpf_prog_query(fd, BPF_CGROUP_INET_INGRESS, 0, &flags, nullptr, &count) == 0 && count)
		return 0;
	run_say("error: systemd on this node does not enforce IPAddressDeny= for %s; see `journalctl _PID=1`",
		run.opts.name);
	return -EOPNOTSUPP;
}

int scope_filters_admit_volume(bool admits)
{
	json_auto_t *allowed = json_array();
	_free_ char *device = nullptr;

	if (!app_volume.name || !json_object_get(run.ns.terms.filters, "DevicePolicy"))
		return 0;
	json_array_extend(allowed, json_object_get(run.ns.terms.filters, "DeviceAllow"));
	if (admits && (device = realpath(volume_device_link(app_volume.name).path, nullptr)))
		json_array_append_new(allowed, json_pack("[s s]", device, "rw"));
	return cgroup_set_devices(run.ns.cgroup, allowed);
}
