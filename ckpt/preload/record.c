// SPDX-License-Identifier: GPL-2.0
#include "ckpt/preload/record.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ckpt/preload/plugin.h"

/* The linker defines these bounds of the library. */
extern const char __ehdr_start[] __attribute__((visibility("hidden"))),
	_end[] __attribute__((visibility("hidden")));

static atomic_uint *have_run; /* NULL outside CRIU, and if the worker verifies nothing */

/* CRIU's children close their fds, but inherit the mapping. The shell of a start script passes the fd on. */
static void __attribute__((constructor)) map_record(void)
{
	void *word;

	if (!criu_get_image_dir || !getenv(HOOKS_ENV))
		return;
	word = mmap(nullptr, sizeof(*have_run), PROT_READ | PROT_WRITE, MAP_SHARED, HOOKS_FD, 0);
	have_run = word == MAP_FAILED ? nullptr : word;
	close(HOOKS_FD);
}

void hook_record(enum criu_hook hook)
{
	if (have_run && !(*have_run & 1U << hook))
		*have_run |= 1U << hook;
}

void hook_record_call_from(enum criu_hook hook, const char *caller)
{
	if (caller < __ehdr_start || caller >= _end)
		hook_record(hook);
}
