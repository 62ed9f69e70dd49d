// SPDX-License-Identifier: GPL-2.0
/* The sweep spares mapped files. Unlike open files, mappings do not count against a limit of about a thousand. */
#include "userland/run/shadow/held.h"

#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>

#include "userland/lib/util/cleanup.h"

#define ROUNDS_HELD 3 /* a round that is under way, the round that needs the file, and its successor */

static json_t *held; /* {PATH: [address, the value of `rounds` when the file was last named]} */
static json_int_t rounds;

static void hold(const char *path)
{
	json_t *entry = json_object_get(held, path);
	_close_ int fd = entry ? -1 : open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	void *at = fd < 0 ? MAP_FAILED : mmap(nullptr, 1, PROT_READ, MAP_PRIVATE, fd, 0);

	json_integer_set(json_array_get(entry, 1), rounds);
	if (at == MAP_FAILED)
		return;
	madvise(at, 1, MADV_DONTFORK);
	json_object_set_new(held, path, json_pack("[II]", (json_int_t)(uintptr_t)at, rounds));
}

void held_add(json_t *paths)
{
	const char *name;
	json_t *path;
	size_t i;

	held = held ?: json_object();
	json_object_foreach(paths, name, path) hold(json_string_value(path) ?: "");
	json_array_foreach(paths, i, path) hold(json_string_value(path) ?: "");
}

static void release_until(json_int_t round)
{
	const char *path;
	json_t *entry;
	void *next;

	json_object_foreach_safe(held, next, path, entry)
	{
		if (json_integer_value(json_array_get(entry, 1)) > round)
			continue;
		munmap((void *)(uintptr_t)json_integer_value(json_array_get(entry, 0)), 1);
		json_object_del(held, path);
	}
}

void held_count_round(void)
{
	release_until(++rounds - ROUNDS_HELD);
}

void held_release_all(void)
{
	release_until(rounds);
}
