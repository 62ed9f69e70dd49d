// SPDX-License-Identifier: GPL-2.0
/* Loads the BPF programs that report the deadlines of stopped threads; see deadlines.h. */
#include "userland/lib/loaders/deadlines.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "deadlines.skel.h"

unsigned int deadlines_watch(void)
{
	static struct deadlines *loaded;
	struct bpf_prog_info info = {0};
	__u32 size = sizeof(info);

	libbpf_set_print(NULL);
	loaded = loaded ?: deadlines__open_and_load();
	if (!loaded)
		return 0;
	/* Without the tracepoint, the iterator still reports restart blocks. */
	if (!loaded->links.note_deadline)
		loaded->links.note_deadline = bpf_program__attach(loaded->progs.note_deadline);
	return bpf_prog_get_info_by_fd(bpf_program__fd(loaded->progs.deadline_of), &info, &size) ? 0
												 : info.id;
}
