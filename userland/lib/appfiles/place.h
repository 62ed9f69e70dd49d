/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The primitives of the steps in data_place.h, and for no other use. These files may exist next to DIR:
 *
 *   DIR.netssi            staging directory, accessible only to root
 *   DIR.netssi/copy       incoming content; after the swap, the old content of DIR
 *   DIR.netssi/spare      incoming entries in the middle of a rename
 *   DIR.netssi/exchanged  symlink with the identity of the incoming content, made before the swap
 *   DIR.netssi/restored   exists if the incoming content is from a checkpoint
 *   DIR.netssi/tag        symlink with the TAG of the shadow whose staging directory this was
 *   DIR.netssi-N          content that is being removed
 *   DIR.netssi-TAG        staging directory of a shadow
 *   DIR.netssi-absent     the placeholder, while it has no guard and DIR is a link
 *   DIR.moved             content of DIR when the application left
 *   DIR.before            this node's own earlier content; only its owner removes it
 *   DIR.before-N          the same, if DIR.before already existed
 *
 * From the swap until it is decided which node runs the application, the new content has the xattr
 * DATA_UNSETTLED. If DIR is a mount point, all these files are next to its stand-in (data_mount.h).
 *
 * The parent directory may belong to a user, who can change it at any time. Each step therefore resolves
 * the path again, follows only root-owned symlinks, and verifies the owner and mode of DIR.netssi. Only the
 * remove and settle steps use plain paths; if redirected, they can affect nothing but a DIR.netssi-N or the
 * xattr.
 */
#ifndef SSI_APPFILES_PLACE_H
#define SSI_APPFILES_PLACE_H

#include <sys/types.h>

#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/cleanup.h"

#define STAGING_SUFFIX ".netssi"
#define COPY	       "copy"
#define SPARE	       "spare"
#define EXCHANGED      "exchanged"
#define RESTORED       "restored"
#define TAG	       "tag"
#define PROTECTED \
	"trusted.netssi.given-up" /* xattr of a DIR.moved that has changes which no other copy has */

struct place {
	int top;   /* DIR if it is a mount point, or else -1 */
	int above; /* parent directory of DIR, or of its stand-in */
	int own;   /* DIR.netssi, or -1 */
	const char *dir, *name;
	char holder[NAME_MAX + 1], moved[NAME_MAX + 1], before[NAME_MAX + 1], hidden[NAME_MAX + 1];
};

#define _place_ _cleanup_(place_close) struct place

void place_close(struct place *p);
/* Returns 0 or -errno. On -ENOENT, DIR.netssi does not exist but the other fields are usable. */
int place_open_tagged(struct place *p, const char *dir, const char *tag, bool make);
int place_open(struct place *p, const char *dir, bool make);
/* A step that renames DIR is enclosed by these two. They do nothing unless DIR is a mount point. */
int place_gather(const struct place *p);
int place_spread(const struct place *p);
/*
 * Excludes other processes and threads from the steps on `dir` until the returned fd is closed. A lock on the
 * parent directory would let its owner block root.
 */
int place_lock(const char *dir);
int place_try_lock(const char *dir); /* returns -1 instead of waiting */
int place_sync_parent(const struct place *p, const char *dir);
mode_t place_type_at(int above, const char *name);
bool place_has_mark(int above, const char *name, const char *mark);
/* Returns true if the entry only says that the content has migrated. */
bool place_is_left_behind(int above, const char *name);
/* Inode numbers are reused, and those of an overlay's directories change with each mount. */
uint64_t place_identity_at(int above, const char *name);
/* Identifies the content of the staging copy. That of a mount point passes through several directories. */
uint64_t place_copy_identity(const struct place *p);

/* ---- old content ---- */

/* Renames an entry out of the way, because removing it may be slow. */
int place_set_aside(const struct place *p, const char *name);
/* Renames an entry of the directory `from` to DIR.before, or to the first unused DIR.before-N. */
int place_keep(const struct place *p, int from, const char *name);
bool place_is_unsettled(int above, const char *name);
int place_drop_moved(const struct place *p);
/* Whatever a package has put into the placeholder is kept. */
void place_drop_hidden_placeholder(const struct place *p);
/* Call when DIR has the content again. */
void place_drop_signs_of_absence(const struct place *p);
/* The mark is made before the swap and removed after its reversal. Release 0.2 makes it an empty file. */
bool place_is_exchanged(const struct place *p);
/* Drops DIR.netssi. If the swap has happened, it becomes final. */
int place_drop_staging(const struct place *p);
/*
 * If the directory has migrated back to this node, the copy that it left behind is obsolete. A checkpoint may be
 * older than that copy.
 */
int place_commit(const struct place *p);

#endif
