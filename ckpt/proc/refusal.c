// SPDX-License-Identifier: GPL-2.0
/* Records the blockers, losses and costs that a check finds. */
#include "ckpt/proc/refusal.h"

void migration_check_add(struct migration_check *c, enum error_kind kind, pid_t pid, int fd, const char *path,
			 const char *reason, const char *remedy)
{
	json_t *list = kind_is_note(kind) ? c->notes : c->refusals;

	if (list)
		blockers_add(list, blocker_new(kind, pid, fd, path, reason, remedy));
}

void migration_check_add_fd(struct migration_check *c, enum error_kind kind, const struct ckpt_process_fd *f,
			    const char *reason, const char *remedy)
{
	migration_check_add(c, kind, f->pid, f->fd, f->link, reason, remedy);
}
