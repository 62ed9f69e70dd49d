/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps a backup from taking a directory for the data that is on another node or on a volume. */
#ifndef SSI_DATA_ABSENT_H
#define SSI_DATA_ABSENT_H

/*
 * The mark is for a directory that has to exist. It is a chain of empty directories whose path exceeds
 * PATH_MAX. rsync and cp then fail, but only after rsync has applied --delete. mkdir, chown and rm still work.
 */
#define DATA_ABSENT_MARK ".netssi-the-current-data-is-not-here"
#define DATA_ABSENT_FILE "unreadable" /* in the mark; see netd/services/files/hidden_files.h */
void data_absent_mark(int at, const char *dir);
void data_absent_unmark(int at, const char *dir);

/* dpkg runs `ssi-run PLACEHOLDER_OPTION show|hide DIR` before and after its work; see data_place_show_placeholder(). */
#define PLACEHOLDER_OPTION "--placeholder"
/* Returns false if dpkg cannot get such a hook. */
bool data_absent_add_hook(const char *dir);
void data_absent_remove_hook(const char *dir);
bool data_absent_dpkg_runs(void);

#endif
