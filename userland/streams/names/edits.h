/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Repeats in an application's mount namespace what a program of its home node has done to the file of its socket. The home
 * node publishes these edits as {PATH: edit} until the application's list shows their result:
 *
 *   app, socket   the application, and the inode of the socket that it has listed at PATH
 *   was, is       [mode, user, group] in that list, and on the home node
 *   to            the new path, "" if that is unknown, or null if the file is removed; absent if the path is the same
 *   in            [mode, user, group] of the new path's directory on the home node
 *
 * If a rename is impossible here, its edit remains. The new path then leads to the application as a link does.
 */
#ifndef SSI_STREAMS_EDITS_H
#define SSI_STREAMS_EDITS_H

#include <jansson.h>
#include <sys/stat.h>

struct streams_name;

struct file_access {
	mode_t mode; /* with the file's type */
	uid_t uid;
	gid_t gid;
};

static inline struct file_access file_access_of(const struct stat *st)
{
	return (struct file_access){st->st_mode, st->st_uid, st->st_gid};
}

static inline bool file_access_equals(struct file_access a, struct file_access b)
{
	return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid;
}

json_t *file_access_pack(struct file_access access);
/* The entries of all lists begin with the same elements. */
struct file_access file_access_parse(const json_t *array);

/* Apply the new edits of the applications on this node. */
void edits_apply(void);
/* A call can arrive after the edit that has renamed its socket. Change `name` and return true in that case. */
bool edits_follow_rename(const char *app, struct streams_name *name);

#endif
