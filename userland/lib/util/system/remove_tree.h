/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_REMOVE_TREE_H
#define SSI_REMOVE_TREE_H

#include "userland/lib/util/system/child.h"

/* rm copes with any depth, and never follows a symlink. It stays silent, because two removals may overlap. */
static inline void remove_tree(const char *dir)
{
	child_run_silently((const char *const[]){"rm", "-rf", "--one-file-system", "--", dir, nullptr});
}

#endif
