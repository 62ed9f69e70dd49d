/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Puts copies of data directories (ssi-run --data) into place and out of the way. The supervisors call these
 * functions during a migration. netd calls them to finish or reverse whatever a crash has interrupted, so
 * every step may be repeated, and two processes may run steps at the same time.
 *
 *   target              swap       swaps in all staging copies or none, and marks them unsettled
 *     told to resume    settle     clears the mark
 *     switched over     commit     drops the old DIR, but keeps this node's own data as DIR.before
 *     rolled back       roll_back  puts the old DIR back
 *     before the swap   forget     drops the staging copy
 *   source, migrated    leave      renames DIR to DIR.moved and leaves a dangling symlink to "NODE:DIR"
 *     migrated again    point      updates such symlinks to name the new node
 *     reverted          return     reverses `leave`
 *                       prune      drops DIR.moved, and the symlink unless DIR is packaged
 *
 * The guard of a directory (data_absent.h) replaces its symlink with a placeholder, which the steps treat alike.
 *   afterwards          remove     deletes what the other steps renamed to DIR.netssi-N; may be slow
 *
 * `dirs` is a NULL-terminated list of absolute paths. Functions that return int return 0 or -errno; the
 * result of commit, roll_back, leave and return is then on disk.
 */
#ifndef SSI_DATA_PLACE_H
#define SSI_DATA_PLACE_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

#define DATA_MOVED  ".moved"
#define DATA_BEFORE ".before"
#define DATA_HIDDEN ".netssi-absent"
#define DATA_ASIDES 8 /* number of DIR.netssi-N names */

/*
 * Returns a number that distinguishes a directory from any other that takes its path, also after a reboot.
 * Returns 0 if `dir` is not a directory, or is a mount point whose content has migrated.
 */
uint64_t data_place_identity(const char *dir);

/*
 * Create or open the staging copy of a directory. The copy is next to the directory, on the same file
 * system, and accessible only to root. After the swap it holds the old content. Both return an fd or
 * -errno; -EPERM means that the owner or mode of the staging directory has changed.
 */
int data_copy_make(const char *dir); /* creates an empty copy */
int data_copy_open(const char *dir);
/* Creates an empty directory beside the staging copy, which is removed with the staging directory. */
int data_copy_make_spare(const char *dir);
/* Opens DIR.moved, which must only be read. Returns an fd or -errno. */
int data_copy_open_old(const char *dir);
/*
 * Creates the copy and the spare directory in DIR.netssi-TAG instead, and opens both; see shadow_copy.h. Fails if DIR
 * cannot be renamed, because a takeover cannot be rolled back like a migration. A mount point's entries are not examined.
 */
int data_copy_make_tagged(const char *dir, const char *tag, int *copy, int *spare);
/* Renames that directory to DIR.netssi. A rollback reverses this. */
int data_copy_untag(const char *dir, const char *tag);
bool data_copy_has_tagged(const char *dir, const char *tag);
int data_copy_keep_tagged(const char *dir, const char *tag); /* renames the copy to DIR.moved */
int data_copy_remove_tagged(const char *dir, const char *tag);
int data_place_sync(const char *dir); /* makes such a rename or removal durable */

/* Call before the swap if the copies are from a checkpoint. The commit then keeps DIR.moved as DIR.before. */
int data_place_mark_restored(char *const *dirs);
int data_place_swap(char *const *dirs, char *error, size_t size);
const char *data_place_remedy(int err); /* a suffix for the message about a failed copy or swap */
void data_place_settle(char *const *dirs);
/* Returns true if a migration was interrupted between swap and settle. */
bool data_place_unsettled(const char *dir);
int data_place_commit(char *const *dirs);
int data_place_roll_back(char *const *dirs);
void data_place_forget(char *const *dirs);

/*
 * Does nothing if DIR is not the directory `identity`, unless that is 0. On shared storage, the target has
 * already replaced DIR with the current copy.
 */
int data_place_leave(const char *dir, uint64_t identity, const char *node);
/*
 * Lets the scripts of a package use the placeholders of these directories and of their copies. Anything that is put into a
 * placeholder is kept as DIR.before.
 */
void data_place_mark_packaged(char *const *dirs);
/* Replaces a symlink, if `guard` has accepted the open placeholder. Does nothing while another step is in progress. */
void data_place_show_placeholder(const char *dir, bool (*guard)(void *arg, int fd), void *arg);
void data_place_hide_placeholder(const char *dir);
/* Returns true unless this node has the content of a directory that was marked on any node. */
bool data_place_lacks_packaged(const char *dir);
/* Like data_dirs_link(), but also finds the link of a mount point. */
bool data_place_link(const char *dir, char *node);
void data_place_point(char *const *dirs, const char *node);
/* Makes later migrations keep DIR.moved as DIR.before instead of deleting it. */
int data_place_protect(const char *dir);
int data_place_return(const char *dir);
int data_place_prune(const char *dir);

/* Builds the path DIR.netssi-N and returns true if it exists. */
bool data_place_aside(const char *dir, int n, char path[PATH_MAX]);
void data_place_remove(char *const *dirs);
/* Removes DIR/.netssi of a mount point if it is empty. data_place_remove() includes this. */
void data_place_tidy(const char *dir);

#endif
