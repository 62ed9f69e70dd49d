/* SPDX-License-Identifier: GPL-2.0 */
/* The interface between runfiles_restore.c and runfiles_regular.c. */
#ifndef SSI_CKPT_RUNFILES_MAKING_H
#define SSI_CKPT_RUNFILES_MAKING_H

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/files/runfiles.h"
#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

/* Attributes of a file to create. */
struct how {
	int mode, uid, gid;
	uid_t whose;	     /* owner of the parent directory on the source */
	bool anywhere;	     /* the parent directory may have any owner */
	const char *text;    /* content of a PID or lock file, otherwise NULL */
	const char *link;    /* target of a symlink, otherwise NULL */
	json_t *acls;	     /* see acls.h */
	bool closed;	     /* no process has the file open */
	bool kept;	     /* the source keeps it, because it may be another program's */
	bool of_unit;	     /* see created_file_is_of_unit() */
	bool numbered;	     /* see runtime_file_is_named_after_pid() */
	const char *staging; /* see runfiles_stream.h; NULL if the content is in the images */
	const char *same_as; /* an earlier entry that is a hard link to this file, or NULL */
	int content;	     /* the fd that has the content at the offset `at` */
	json_int_t inode, born, at, size, written;
};

struct making {
	FILE *renamed; /* RUNFILES_NAMES; NULL until first used */
	int images, contents;
	json_t *files;	    /* paths of the runtime files that are now here */
	json_t *dirs;	    /* [path, inode] of the application's directories that were created */
	json_t *inodes;	    /* the inode of each regular file in `files` */
	json_t *home_pipes; /* STREAMS_HOME_PIPES */
	bool is_takeover;
	char *error;
};

static inline int refuse(struct making *m, const char *name, const char *why)
{
	snprintf(m->error, CKPT_ERROR_MAX, "%.900s: %s", name, why);
	return -EEXIST;
}

static inline void report_lost(const struct making *m, const char *name)
{
	_close_ int fd = openat(m->images, RUNFILES_LOST, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd >= 0)
		dprintf(fd, "%s", name);
}

static inline bool is_leftover(int fd, const struct how *h)
{
	return h->inode && made_is_leftover(fd, created_files_get_app_name(), h->of_unit);
}

/* Where an ACL cannot be set, only the owner gets access, because the mode alone may admit more users. */
static inline void set_permissions(int fd, const struct how *h, mode_t allowed)
{
	if (fchownat(fd, "", (uid_t)h->uid, (gid_t)h->gid, AT_EMPTY_PATH) == 0)
		chmod(fd_path(fd).text, (mode_t)h->mode & (acls_apply(fd, h->acls) ? S_IRWXU : allowed));
}

/* Creates the file `name`, which is `last` in the directory `above`. Returns 0 or -errno. */
int runtime_file_make_regular(struct making *m, const char *name, int above, const char *last, struct how *h);
/* Returns the size of the existing file if that function would overwrite it, and otherwise 0. */
off_t runtime_file_overwritten_size(const struct making *m, const char *name, int above, const char *last,
				    struct how *h);

#endif
