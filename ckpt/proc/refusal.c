// SPDX-License-Identifier: GPL-2.0
/* Records the reasons why a migration is refused. */
#include "ckpt/proc/refusal.h"

#include <limits.h>
#include <string.h>

#include "userland/lib/util/jsonline.h"

#define MAX_REFUSALS 64

/* Forked processes share inherited files, so the same refusal can come up repeatedly. */
static bool refused_already(const struct check *c, const char *path, const char *reason)
{
	json_t *r;
	size_t i;

	json_array_foreach(c->refusals, i, r)
	{
		if (strcmp(json_string_value(json_object_get(r, "path")), path) == 0 &&
		    strcmp(json_string_value(json_object_get(r, "reason")), reason) == 0)
			return true;
	}
	return false;
}

void check_refuse(struct check *c, pid_t pid, int fd, const char *path, const char *reason,
		  const char *remedy)
{
	if (json_array_size(c->refusals) >= MAX_REFUSALS || refused_already(c, path, reason))
		return;
	json_array_append_new(c->refusals,
			      json_pack("{ss si so si ss}", "reason", reason, "fd", fd, "path",
					jsonline_string(path, PATH_MAX), "pid", pid, "remedy", remedy));
}

void check_refuse_fd(struct check *c, const struct ckpt_fd *f, const char *reason, const char *remedy)
{
	check_refuse(c, f->pid, f->fd, f->link, reason, remedy);
}
