/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the programs that run-parts(8) skips without a message. */
#ifndef SSI_RUN_PARTS_H
#define SSI_RUN_PARTS_H

#include <limits.h>

bool run_parts_accepts_name(const char *name);

struct skipped_part {
	char text[NAME_MAX + 128]; /* names the file and the cause */
	const char *remedy;
};

/*
 * Describes the first such file in `dir`, and returns `out`, or NULL if there is none. Hidden files, backups
 * and files that are marked as disabled do not count.
 */
const struct skipped_part *run_parts_skipped(const char *dir, struct skipped_part *out);

#endif
