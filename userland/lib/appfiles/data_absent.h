/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps a backup from taking a directory for the data that is on another node or on a volume. */
#ifndef SSI_DATA_ABSENT_H
#define SSI_DATA_ABSENT_H

/*
 * A backup must fail to list such a directory, because rsync applies --delete before it visits any entry. A symlink does not
 * suffice, because rsync replaces the backup with it unless the path ends in a slash. So the path is a mount point, the place
 * of a volume or a placeholder (data_dirs.h), and a guard process denies the listing (run/unit/absence_guard.h).
 *
 * Each file in DATA_ABSENT_LIST contains the path of a directory that needs a guard. The guard locks that file. netd starts
 * the guards that are missing, and netssi-absent.service does so at boot.
 */
#define DATA_ABSENT_LIST    "/var/lib/netssi/absent"
#define DATA_ABSENT_ENTRIES DATA_ABSENT_LIST "/*"
#define GUARD_OPTION	    "--guard-absent" /* of ssi-run */
/* Returns true if the directory is in the list afterwards. */
bool data_absent_register(const char *dir);
/* Also waits briefly for the guard. */
void data_absent_guard(const char *dir);
void data_absent_unregister(const char *dir);
bool data_absent_has_guard(const char *entry);
void data_absent_await_guard(const char *entry);
/* Returns true if the open directory lacks the current data. */
bool data_absent_is(int fd);
/* Returns true if a parent directory of the path does, or has migrated to another node. */
bool data_absent_above(const char *path);

/* Nothing else shows that a volume hides the files of a directory, so it gets an empty file with this name. */
#define DATA_ABSENT_MARK ".netssi-the-current-data-is-not-here"
void data_absent_mark(const char *dir);
void data_absent_unmark(const char *dir);

#endif
