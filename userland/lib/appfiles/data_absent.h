/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps a backup from taking a directory for the data that is on another node or on a volume. */
#ifndef SSI_DATA_ABSENT_H
#define SSI_DATA_ABSENT_H

/*
 * Such a directory may have to exist: a mount point, a unit's placeholder (data_dirs.h), or the place of a volume. A
 * backup must then fail to list it, because rsync applies --delete before it visits any entry. A guard process denies
 * the listing (run/unit/absence_guard.h). Each file in DATA_ABSENT_LIST contains the path of a directory that needs a
 * guard. The guard locks that file, and netd starts the guards that are missing.
 */
#define DATA_ABSENT_LIST    "/var/lib/netssi/absent"
#define DATA_ABSENT_ENTRIES DATA_ABSENT_LIST "/*"
#define GUARD_OPTION	    "--guard-absent" /* of ssi-run */
/* Returns true if the directory is in the list afterwards. */
bool data_absent_register(const char *dir);
/* Also waits briefly for the guard. Call before the directory loses its content. */
void data_absent_guard(const char *dir);
void data_absent_unregister(const char *dir);
bool data_absent_has_guard(const char *entry);
/* Returns true if the open directory lacks the current data. */
bool data_absent_is(int fd);

/* Nothing else shows that a volume hides the files of a directory, so it gets an empty file with this name. */
#define DATA_ABSENT_MARK ".netssi-the-current-data-is-not-here"
void data_absent_mark(const char *dir);
void data_absent_unmark(const char *dir);

/* dpkg runs `ssi-run PLACEHOLDER_OPTION show|hide DIR` before and after its work; see data_place_show_placeholder(). */
#define PLACEHOLDER_OPTION "--placeholder"
/* Returns false if dpkg cannot get such a hook. */
bool data_absent_add_hook(const char *dir);
void data_absent_remove_hook(const char *dir);
bool data_absent_dpkg_runs(void);

#endif
