// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/place.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

static void remove_last_name(char *path)
{
	*(strrchr(path, '/') ?: path) = '\0';
}

/* Only the last name in `out` can be a symlink, so readlinkat() cannot leave the root. */
bool image_place_resolve(int root, const char *path, bool follow_last, char out[PATH_MAX])
{
	char pending[PATH_MAX], target[PATH_MAX], *rest = pending;
	int links = 0;

	*out = '\0';
	if (strlcpy(pending, path, PATH_MAX) >= PATH_MAX)
		return false;
	for (const char *name; (name = strsep(&rest, "/"));) {
		ssize_t len;

		if (!strcmp(name, ".."))
			remove_last_name(out);
		if (!*name || !strcmp(name, ".") || !strcmp(name, ".."))
			continue;
		if (strlcat(out, "/", PATH_MAX) >= PATH_MAX || strlcat(out, name, PATH_MAX) >= PATH_MAX)
			return false;
		len = rest || follow_last ? readlinkat(root, out + 1, target, PATH_MAX - 1) : -1;
		if (len < 0)
			continue;
		if (++links > LINKS_MAX ||
		    snprintf(target + len, (size_t)(PATH_MAX - len), "/%s", rest ?: "") >= PATH_MAX - len)
			return false;
		remove_last_name(out);
		if (*target == '/')
			*out = '\0';
		rest = strcpy(pending, target);
	}
	return true;
}
