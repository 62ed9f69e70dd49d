// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/kept_programs.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>

#define PIN_FORMAT KEPT_PROGRAMS "%s-%s-%zu"

bool kept_programs_open(const char *object, const char *digest, int *fds, size_t n)
{
	char path[PATH_MAX];

	for (size_t i = 0; i < n; i++) {
		snprintf(path, sizeof(path), PIN_FORMAT, object, digest, i);
		fds[i] = bpf_obj_get(path);
		if (fds[i] < 0)
			return false;
	}
	return true;
}

/* Unpins the programs of the objects that match a pattern, except those with this digest (may be NULL). */
static int unpin_except(const char *objects, const char *digest)
{
	char pattern[PATH_MAX];
	int removed = 0, err = 0;
	glob_t pins;

	snprintf(pattern, sizeof(pattern), KEPT_PROGRAMS "%s-*", objects);
	if (glob(pattern, GLOB_NOSORT, nullptr, &pins) != 0)
		return 0;
	for (char **pin = pins.gl_pathv; *pin; pin++) {
		if (digest && strstr(*pin, digest))
			continue;
		if (unlink(*pin) == 0)
			removed++;
		else if (errno != ENOENT)
			err = -errno;
	}
	globfree(&pins);
	return err ?: removed;
}

/* Two processes may each pin a part of their programs. The mixture works, because the programs are independent. */
void kept_programs_pin(const char *object, const char *digest, const int *fds, size_t n)
{
	char path[PATH_MAX];

	unpin_except(object, digest);
	for (size_t i = 0; i < n; i++) {
		snprintf(path, sizeof(path), PIN_FORMAT, object, digest, i);
		bpf_obj_pin(fds[i], path);
	}
}

int kept_programs_remove(void)
{
	return unpin_except("*", nullptr);
}
