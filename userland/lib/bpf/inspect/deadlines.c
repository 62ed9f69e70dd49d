// SPDX-License-Identifier: GPL-2.0
/* Loads the BPF programs that report the deadlines of stopped threads; see deadlines.h. */
#include "userland/lib/bpf/inspect/deadlines.h"

#include <errno.h>
#include <string.h>

#include <bpf/bpf.h>

#include "deadlines.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

unsigned int deadlines_watch(void)
{
	static struct deadlines *loaded;
	struct bpf_prog_info info = {0};
	__u32 size = sizeof(info);

	loaded = loaded ?: light_skeleton_load(deadlines);
	if (!loaded)
		return 0;
	/* Without the tracepoints, the iterator still reports restart blocks. */
	if (!loaded->links.note_deadline_fd)
		deadlines__note_deadline__attach(loaded);
	if (!loaded->links.note_ticks_fd)
		deadlines__note_ticks__attach(loaded);
#ifdef __aarch64__
	if (!loaded->links.note_call_fd)
		deadlines__note_call__attach(loaded);
#endif
	return bpf_prog_get_info_by_fd(loaded->progs.deadline_of.prog_fd, &info, &size) ? 0 : info.id;
}
