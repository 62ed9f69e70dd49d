// SPDX-License-Identifier: GPL-2.0
/* Records the reasons why a migration is refused, and the notes about state that is not migrated. */
#include "ckpt/proc/refusal.h"

#include <string.h>

#include "userland/lib/util/json/json_fields.h"

#define MAX_ENTRIES 64

/* Forked processes share inherited files, so the same entry can come up repeatedly. */
static bool is_listed(json_t *list, const char *path, const char *reason)
{
	json_t *r;
	size_t i;

	json_array_foreach(list, i, r)
	{
		if (strcmp(field_string(r, "path"), path) == 0 &&
		    strcmp(field_string(r, "reason"), reason) == 0)
			return true;
	}
	return false;
}

static void add_entry(json_t *list, enum error_kind kind, pid_t pid, int fd, const char *path,
		      const char *reason, const char *remedy)
{
	if (!list || json_array_size(list) >= MAX_ENTRIES || is_listed(list, path, reason))
		return;
	json_array_append_new(list, blocker_new(kind, pid, fd, path, reason, remedy));
}

void migration_check_add_refusal(struct migration_check *c, enum error_kind kind, pid_t pid, int fd,
				 const char *path, const char *reason, const char *remedy)
{
	add_entry(c->refusals, kind, pid, fd, path, reason, remedy);
}

void migration_check_add_fd_refusal(struct migration_check *c, enum error_kind kind,
				    const struct ckpt_process_fd *f, const char *reason, const char *remedy)
{
	migration_check_add_refusal(c, kind, f->pid, f->fd, f->link, reason, remedy);
}

void migration_check_add_note(struct migration_check *c, pid_t pid, int fd, const char *path,
			      const char *reason, const char *remedy)
{
	add_entry(c->notes, KIND_NONE, pid, fd, path, reason, remedy);
}

void migration_check_add_fd_note(struct migration_check *c, const struct ckpt_process_fd *f,
				 const char *reason, const char *remedy)
{
	migration_check_add_note(c, f->pid, f->fd, f->link, reason, remedy);
}
