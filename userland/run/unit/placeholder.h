/* SPDX-License-Identifier: GPL-2.0 */
/* The hook that gives dpkg a directory in the place of a unit's migrated data; see appfiles/data_absent.h. */
#ifndef SSI_RUN_UNIT_PLACEHOLDER_H
#define SSI_RUN_UNIT_PLACEHOLDER_H

/* Leaves a process behind that lets only the package manager list the directory, for as long as that is shown. */
void placeholder_show(const char *dir);

#endif
