/* SPDX-License-Identifier: GPL-2.0 */
/* Predicts the work on a data directory that a freeze has to do even if nothing changes; see datastream/changes.c. */
#ifndef SSI_CKPT_CHECK_DATA_COST_H
#define SSI_CKPT_CHECK_DATA_COST_H

#include <sys/stat.h>

#include "ckpt/proc/refusal.h"

struct data_freeze_cost_estimate {
	json_int_t entries, recent_bytes; /* of the directory that is being walked */
	json_int_t walked, compared;	  /* the work in the freeze, for all directories so far */
};

void data_freeze_cost_add_dir_entry(struct data_freeze_cost_estimate *cost, const struct stat *st);
/* Call after the walk of a directory. Adds a note that names the cause if the work is substantial. */
void data_freeze_cost_finish_directory(struct data_freeze_cost_estimate *cost, struct migration_check *c,
				       const char *dir);

#endif
