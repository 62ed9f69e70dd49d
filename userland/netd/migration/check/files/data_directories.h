/* SPDX-License-Identifier: GPL-2.0 */
/* Checks that this node can take an application's data directories; see requirements.h. */
#ifndef SSI_MIGRATION_DATA_DIRECTORIES_H
#define SSI_MIGRATION_DATA_DIRECTORIES_H

#include <jansson.h>
#include <stdint.h>

struct move_data_dir_requirements {
	json_t *dirs;	 /* the --data directories */
	json_t *files;	 /* has the requirements that ckpt/check/blockers/check_data.h describes */
	const char *app; /* the application's name */
	bool there;	 /* the directories are not copied, and must already be on this node */
	json_t *recorded; /* data_dirs_local_identities_to_json(); netd finishes an interrupted swap of these directories */
};
/* Returns the bytes of the directories that this node would keep in memory. */
uint64_t move_check_data_dirs(const struct move_data_dir_requirements *d, json_t *refusals, json_t *notes);

/* Returns true if `dir` could be a --data directory of an application that migrates to this node. */
bool move_data_dir_is_usable(const char *dir);

#endif
