// SPDX-License-Identifier: GPL-2.0
#include "data_task.h"

#include <errno.h>

#include "userland/lib/appfiles/data_place.h"

/* The disk may not be mounted yet, so a missing or foreign directory leaves the task undone. */
static int commit(const struct data_dir_node_entry *e, char *const *dirs, uint64_t *identity)
{
	*identity = data_place_identity(*dirs);
	if (!*identity)
		return -ENOENT;
	if (data_entry_dir_identity_differs(e, *identity))
		return -DATA_EFOREIGN;
	data_place_settle(dirs);
	return data_place_commit(dirs);
}

/*
 * If a directory remains at the path, it is not the superseded copy, and DIR.moved is not either. If the path is
 * empty, the copy may still appear there when its disk is mounted.
 */
static int retire(const struct data_dir_node_entry *e, const char *dir, const char *current,
		  uint64_t *identity)
{
	int err = data_place_leave(dir, e->identity, current);

	*identity = data_place_identity(dir) ? 0 : e->identity ?: 1;
	return err ?: e->given_up && *identity ? data_place_protect(dir) : 0;
}

static bool is_unmoved(const struct data_dir_node_entry *e, const char *dir)
{
	return e->identity && e->identity == data_place_identity(dir);
}

int data_dir_run_pending_disk_task(const struct data_dir_node_entry *e, const char *dir, const char *current,
				   uint64_t *identity)
{
	char *const dirs[] = {(char *)dir, nullptr};

	*identity = 0;
	switch (data_entry_pending_task(e)) {
	case DATA_NO_TASK:
	case DATA_REJECT:
		break;
	case DATA_ROLL_BACK:
		return data_place_roll_back(dirs);
	case DATA_COMMIT:
		return commit(e, dirs, identity);
	case DATA_VERIFY:
		*identity = data_place_unsettled(dir) ? 0 : data_place_identity(dir);
		break;
	case DATA_RETURN:
		return (is_unmoved(e, dir) ? 0 : data_place_return(dir)) ?: commit(e, dirs, identity);
	case DATA_RETIRE:
		return retire(e, dir, current, identity);
	case DATA_PRUNE:
		return (is_unmoved(e, dir) ? data_place_leave(dir, e->identity, current) : 0)
			       ?: data_place_prune(dir);
	}
	return 0;
}
