// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/aio_requests.h"

#include <errno.h>
#include <string.h>

#include <bpf/bpf.h>

#include "aio_requests.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

unsigned int aio_requests_load(void)
{
	static struct aio_requests *loaded;
	struct bpf_prog_info info = {0};
	__u32 size = sizeof(info);

	loaded = loaded ?: light_skeleton_share(aio_requests);
	return !loaded || bpf_prog_get_info_by_fd(loaded->progs.count_requests.prog_fd, &info, &size)
		       ? 0
		       : info.id;
}
