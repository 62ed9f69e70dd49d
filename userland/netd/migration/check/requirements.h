/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checks on the target node for migration blockers, such as missing files, directories that cannot be
 * replaced and missing CPU features. Each blocker is reported as a refusal; see blocker_new().
 */
#ifndef SSI_MIGRATION_REQUIREMENTS_H
#define SSI_MIGRATION_REQUIREMENTS_H

#include <jansson.h>

#include "userland/lib/util/json/error_kind.h"

struct memory_need;
struct netd;

/*
 * True if the application migrates to the node that already has its --data directories, which are then not
 * transferred.
 */
bool move_target_already_has_data_dirs(json_t *desc);

/* Requirements to check on this node. NULL fields are skipped. */
struct move_requirements {
	json_t *cpu;   /* CPU features, see cpu_features() */
	json_t *files; /* from ckpt_list_target_requirements() */
	/*
	 * The supervisor's hello. Its --data directories must be replaceable, or must exist if
	 * move_target_already_has_data_dirs().
	 */
	json_t *desc;
	json_t *program;    /* see move_program_locate_files_on_target() */
	bool makes_spares;  /* see move_program_add_spares() */
	const char *source; /* the node that the application comes from */
	/* Must stay valid until the check is done, which adds the data directories in a tmpfs to it. */
	struct memory_need *memory;
};

/*
 * Check `needs` (borrowed) in a worker thread, because files may be on a slow network file system. `done`
 * receives the refusals, the notes in the same format, and the result of move_program_locate_files_on_target(), all borrowed.
 */
typedef void move_check_fn(void *arg, json_t *refusals, json_t *notes, json_t *program);
void move_check_requirements_on_target(struct netd *n, const struct move_requirements *needs,
				       move_check_fn *done, void *arg);

/*
 * Remove ssi-init from the ckpt_list_target_requirements() list. It normally stays on its node, and its binary differs between
 * releases and compilers. If it has to migrate, it is either sent as a program file or rejected by CRIU.
 */
void move_omit_ssi_init_from_needed_files(json_t *files);

/* Adds a blocker, a loss or a cost to the refusals or the notes. netd later sorts them by their kinds. */
void move_check_add(json_t *list, enum error_kind kind, const char *path, const char *remedy,
		    const char *reason);
/*
 * required_files.c: check one file or UNIX socket from the ckpt_list_target_requirements() list of `app`. `key` is its
 * key in that list.
 */
void move_check_needed_file(json_t *refusals, json_t *files, const char *app, const char *key, json_t *file);
/* required_files.c: check all named pipes of that list. */
void move_check_named_pipes(json_t *refusals, json_t *files);
/* required_files.c: compare the content of a read-only file of the right size; see file_contents.h. */
void move_check_file_content_matches(json_t *refusals, json_t *notes, const char *path, json_t *file);

/* Combine an array of refusals into one error: {"error","code","remedy"}. */
enum move_checked_for { FOR_MIGRATION, FOR_CHECKPOINT, FOR_RESTORE, FOR_SHADOW };
json_t *move_check_refusals_to_error(json_t *refusals, enum move_checked_for purpose);

#endif
