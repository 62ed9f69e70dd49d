// SPDX-License-Identifier: GPL-2.0
/*
 * Makes the names in the target's copy equal to those of the original. A report only says which name to examine,
 * so the order and number of the reports do not matter. An inode that loses its last name waits in RECORD_SPARE
 * until the end of the pass. A rename therefore sends no content, whichever of its names is examined first.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>

#include "bpf/files/file_writes.h"
#include "ckpt/datastream/sender.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"

#define RETRIES 8 /* for the directories whose new names become known during the pass */

/* ---- finding the originals ---- */

/* An overlay can report another number to stat() than its inode has. */
static uint64_t overlay_inode(int fd)
{
	unsigned long long inode = 0;
	_procfs_ struct procfs info = {0};
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	info = procfs_open(0, name);
	while (procfs_next_line(&info) && sscanf(info.line, "ino: %llu", &inode) != 1)
		;
	return inode;
}

int data_sender_read_file_identity(const struct data_sender_dir_state *d, int fd, struct file_identity *id,
				   struct stat *st)
{
	union {
		struct file_handle handle;
		char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
	} u = {.handle.handle_bytes = MAX_HANDLE_SZ};
	char target[PATH_MAX];
	ssize_t len = 0;
	int mount;

	if (fstat(fd, st) < 0 ||
	    (S_ISLNK(st->st_mode) && (len = readlinkat(fd, "", target, sizeof(target))) < 0))
		return -errno;
	id->inode = file_key(d->device, d->fs_type == OVERLAYFS_SUPER_MAGIC ? overlay_inode(fd) : st->st_ino);
	id->stamp =
		fnv1a_bytes(FNV1A_START ^ (st->st_mode & S_IFMT) ^ st->st_rdev << 16, target, (size_t)len);
	if (name_to_handle_at(fd, "", &u.handle, &mount, AT_EMPTY_PATH | AT_HANDLE_FID) == 0 ||
	    (errno == EINVAL &&
	     name_to_handle_at(fd, "", &u.handle, &mount, AT_EMPTY_PATH) == 0)) /* before Linux 6.5 */
		id->handle = fnv1a_bytes(FNV1A_START, u.handle.f_handle, u.handle.handle_bytes);
	else if (d->notify <
		 0) /* a walk compares an inode whose number was reused, because its ctime is new */
		id->handle = fnv1a_bytes(st->st_dev, &st->st_ino, sizeof(st->st_ino));
	else
		return -errno;
	return 0;
}

/* A mount is left out like a missing entry. The check in the freeze refuses it. */
static bool is_gone(int err)
{
	return err == -ENOENT || err == -ENOTDIR || err == -ELOOP || err == -EXDEV || err == -ESTALE;
}

static int open_name(struct data_sender_dir_state *d, const struct file_tree_inode *n,
		     const struct file_tree_dentry *name, char path[PATH_MAX], struct stat *st)
{
	const int len = file_tree_build_dentry_path(&d->tree, name, path);
	_close_ int fd = -1;
	struct file_identity id;
	int err;

	if (len < 0)
		return data_sender_record_path_error(d, RECORD_COPY, len);
	if (*path != *RECORD_COPY)
		return -ESTALE;
	fd = file_open_beneath_dir(d->fd, path + (name ? 2 : 1), O_PATH);
	err = fd < 0 ? fd : data_sender_read_file_identity(d, fd, &id, st);
	if (is_gone(err) || (!err && !file_tree_inode_has_identity(n, &id)))
		return -ESTALE;
	return err ? data_sender_record_path_error(d, path, err) : take_fd(fd);
}

int data_sender_open_source_inode(struct data_sender_dir_state *d, const struct file_tree_inode *n,
				  char path[PATH_MAX], struct stat *st)
{
	const struct file_tree_dentry *name = LIST_FIRST(&n->names);
	int fd;

	do
		fd = open_name(d, n, name, path, st);
	while (fd == -ESTALE && name && (name = LIST_NEXT(name, of_node)));
	return fd;
}

/* ---- changing the target's copy ---- */

/* The payload is the PATH of `first`, and then that of `second` or else `text`. */
static int put(struct data_sender_dir_state *d, struct data_stream_record_header head,
	       const struct file_tree_dentry *first, const struct file_tree_dentry *second, const char *text)
{
	char *payload = data_stream_reserve_payload_buffer(d->sender);
	int len, more;

	if (!payload)
		return -ECONNRESET;
	len = file_tree_build_dentry_path(&d->tree, first, payload);
	if (len < 0)
		return data_sender_record_path_error(d, RECORD_COPY, len);
	more = second ? file_tree_build_dentry_path(&d->tree, second, payload + len + 1)
		      : sprintf(payload + len + 1, "%s", text);
	if (more < 0)
		return data_sender_record_path_error(d, RECORD_COPY, more);
	head.dir = d->number;
	head.len = (uint32_t)(len + more + 2);
	data_stream_finish_reserved_record(d->sender, head);
	/* This changes the modification times of the target's directories. */
	file_tree_enqueue_inode(&d->tree, first->dir, QUEUE_CONTENT);
	file_tree_enqueue_inode(&d->tree, (second ?: first)->dir, QUEUE_CONTENT);
	return 0;
}

static int remove_name(struct data_sender_dir_state *d, struct file_tree_dentry *name)
{
	const int err = put(d, (struct data_stream_record_header){.type = RECORD_REMOVE}, name, nullptr, "");

	file_tree_remove_dentry(&d->tree, name);
	return err;
}

/* Gives the inode of `old` another name. With RECORD_RENAME it loses the old one. */
static int add_name(struct data_sender_dir_state *d, enum record_type how, struct file_tree_dentry *old,
		    struct file_tree_inode *dir, const char *text)
{
	const struct file_tree_dentry *added = file_tree_add_dentry(&d->tree, dir, text, old->node);
	const int err = put(d, (struct data_stream_record_header){.type = how}, old, added, nullptr);

	if (how == RECORD_RENAME)
		file_tree_remove_dentry(&d->tree, old);
	return err;
}

static int detach(struct data_sender_dir_state *d, struct file_tree_dentry *name)
{
	char text[16];

	if (LIST_FIRST(&name->node->names) != name || LIST_NEXT(name, of_node))
		return remove_name(d, name);
	snprintf(text, sizeof(text), "%u", ++d->serial);
	return add_name(d, RECORD_RENAME, name, d->tree.spare, text);
}

static int attach(struct data_sender_dir_state *d, struct file_tree_inode *n, struct file_tree_inode *dir,
		  const char *text)
{
	struct file_tree_dentry *old = LIST_FIRST(&n->names);

	if (n->type != S_IFDIR)
		return add_name(d, old->dir == d->tree.spare ? RECORD_RENAME : RECORD_LINK, old, dir, text);
	if (file_tree_is_dir_at_or_below(dir,
					 n)) { /* renames since `dir` was opened have reversed their order */
		file_tree_mark_dentry_changed(&d->tree, dir, text);
		return 0;
	}
	return add_name(d, RECORD_RENAME, old, dir, text);
}

/* Returns the node that another data directory has for the same inode, and sets *other. */
static struct file_tree_inode *find_elsewhere(const struct data_sender_dir_state *d,
					      const struct file_identity *id,
					      struct data_sender_dir_state **other)
{
	for_each_dir(o, d->sender) {
		struct file_tree_inode *n = o == d ? nullptr : file_tree_find_inode(&o->tree, id);

		*other = o;
		if (n)
			return n;
	}
	return nullptr;
}

/* Both trees then have a node for the one copy, and each of them sends the changes. */
static int link_across(struct data_sender_dir_state *other, const struct file_tree_inode *existing,
		       struct data_sender_dir_state *d, const struct file_tree_dentry *name)
{
	struct data_stream_sender *s = d->sender;
	char *payload = data_stream_reserve_payload_buffer(s);
	int len, more;

	if (!payload)
		return -ECONNRESET;
	len = file_tree_build_dentry_path(&other->tree, LIST_FIRST(&existing->names), payload);
	more = len < 0 ? len : file_tree_build_dentry_path(&d->tree, name, payload + len + 1);
	if (more < 0)
		return data_sender_record_path_error(d, RECORD_COPY, more);
	data_stream_finish_reserved_record(s, (struct data_stream_record_header){RECORD_LINK, d->number,
										 (uint32_t)(len + more + 2),
										 other->number + 1U});
	file_tree_enqueue_inode(&d->tree, name->dir, QUEUE_CONTENT);
	return 0;
}

static int create(struct data_sender_dir_state *d, int fd, const struct file_identity *id,
		  const struct stat *st, struct file_tree_inode *dir, const char *text)
{
	struct file_tree_inode *n = file_tree_add_inode(&d->tree, id, st->st_mode & S_IFMT);
	const struct file_tree_dentry *name = file_tree_add_dentry(&d->tree, dir, text, n);
	const uint64_t size = (uint64_t)st->st_size, allocated = (uint64_t)st->st_blocks * S_BLKSIZE;
	struct data_sender_dir_state *other = nullptr;
	struct file_tree_inode *existing =
		n->type != S_IFDIR && st->st_nlink > 1 ? find_elsewhere(d, id, &other) : nullptr;
	char target[PATH_MAX] = "";

	file_changes_watch_inode(d, fd, n->type);
	file_tree_enqueue_inode(&d->tree, n, QUEUE_CONTENT);
	if (existing) {
		n->sums.unreliable = existing->sums.unreliable = true;
		return link_across(other, existing, d, name);
	}
	if (n->type == S_IFLNK && readlinkat(fd, "", target, sizeof(target) - 1) < 0)
		return data_sender_record_path_error(d, RECORD_COPY, -errno);
	if (n->type == S_IFDIR) {
		file_tree_mark_whole_inode_changed(&d->tree, n);
		file_tree_enqueue_inode_at_front(&d->tree, n, QUEUE_NAMES);
	} else if (n->type == S_IFREG) {
		file_tree_set_expected_send_bytes(&d->tree, n, size < allocated ? size : allocated);
		n->size = d->has_old ? size : 0;
		n->pending.all = d->has_old;
	}
	return put(d,
		   (struct data_stream_record_header){
			   .type = RECORD_MAKE, .a = n->type, .b = st->st_rdev ?: n->size},
		   name, nullptr, target);
}

/* ---- examining names ---- */

static int fail_at(struct data_sender_dir_state *d, const struct file_tree_inode *dir, int err)
{
	char path[PATH_MAX];

	return data_sender_record_path_error(
		d,
		file_tree_build_dentry_path(&d->tree, LIST_FIRST(&dir->names), path) < 0 ? RECORD_COPY : path,
		err);
}

/* Saves a walk most of its system calls. Any other inode under this name would have a later ctime. */
static bool is_untouched(const struct data_sender_dir_state *d, const struct file_tree_dentry *name,
			 int dir_fd)
{
	struct stat st;

	return name && d->walking && fstatat(dir_fd, name->text, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	       file_key(d->device, st.st_ino) == name->node->by_inode.key &&
	       !file_changes_is_comparison_needed(d, name->node, &st);
}

static int examine(struct data_sender_dir_state *d, struct file_tree_inode *dir, int dir_fd, const char *text)
{
	struct file_tree_dentry *name = file_tree_find_dentry(&d->tree, dir, text);
	_close_ int fd = -1;
	struct file_identity id;
	struct file_tree_inode *n;
	struct stat st;
	int err;

	d->sender->examined++;
	data_sender_poll_changes_and_report_progress(d->sender);
	if (is_untouched(d, name, dir_fd) || (!name && data_mount_hides(dir_fd, text)))
		return 0;
	fd = file_open_beneath_dir(dir_fd, text, O_PATH);
	err = fd < 0 ? fd : data_sender_read_file_identity(d, fd, &id, &st);
	if (err && !is_gone(err))
		return fail_at(d, dir, err);
	if (err || S_ISSOCK(st.st_mode)) /* CRIU binds a socket again */
		return name ? detach(d, name) : 0;
	n = file_tree_find_inode(&d->tree, &id);
	if (!n && !data_sender_is_selected(d, dir, text))
		return name ? detach(d, name) : 0;
	if (n && d->walking && n->type != S_IFDIR && file_changes_is_comparison_needed(d, n, &st))
		file_tree_mark_whole_inode_changed(&d->tree, n);
	if (name && name->node == n)
		return 0;
	err = name ? detach(d, name) : 0;
	return err ?: n ? attach(d, n, dir, text) : create(d, fd, &id, &st, dir, text);
}

static int examine_all(struct data_sender_dir_state *d, struct file_tree_inode *dir, int path_fd)
{
	const int fd = file_reopen_o_path_fd(path_fd, O_RDONLY | O_DIRECTORY);
	_cleanup_(close_dir) DIR *entries = fd < 0 ? nullptr : must(fdopendir(fd));
	const uint32_t reading = ++d->serial;
	struct file_tree_dentry *name, *next;
	struct dirent *e;
	int err = 0;

	if (fd < 0 && !is_gone(fd))
		return fail_at(d, dir, fd);
	while (entries && !err && (errno = 0, e = readdir(entries))) {
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
			continue;
		err = examine(d, dir, fd, e->d_name);
		name = file_tree_find_dentry(&d->tree, dir, e->d_name);
		if (name)
			name->seen = reading;
	}
	if (entries && !err && errno && !is_gone(-errno))
		return fail_at(d, dir, -errno);
	for (name = LIST_FIRST(&dir->children); !err && name; name = next) {
		next = LIST_NEXT(name, of_dir);
		if (name->seen != reading)
			err = detach(d, name);
	}
	return err;
}

static int examine_pending(struct data_sender_dir_state *d, struct file_tree_inode *dir, int fd)
{
	const struct inode_pending_changes p = file_tree_take_pending_changes(&d->tree, dir);
	_free_ char *list = p.list;
	int err = p.all ? examine_all(d, dir, fd) : 0;

	for (size_t at = 0; !err && at < p.len; at += strlen(list + at) + 1)
		err = examine(d, dir, fd, list + at);
	file_tree_enqueue_inode(&d->tree, dir, QUEUE_CONTENT);
	return err;
}

/* Returns 1 if some directories had to wait and others did not, 0 otherwise, or -errno. */
static int examine_queue(struct data_sender_dir_state *d)
{
	bool waits = false, advanced = false;
	char path[PATH_MAX];
	struct file_tree_inode *dir;
	struct stat st;

	d->tree.epoch++;
	while ((dir = file_tree_dequeue_inode(&d->tree, QUEUE_NAMES))) {
		_close_ int fd = data_sender_open_source_inode(d, dir, path, &st);
		const int err = fd < 0 ? fd : examine_pending(d, dir, fd);

		if (fd == -ESTALE)
			file_tree_enqueue_inode(&d->tree, dir, QUEUE_NAMES);
		else if (err)
			return err;
		waits |= fd < 0;
		advanced |= fd >= 0;
	}
	return waits && advanced;
}

/* Deleting a large file takes time, so near the freeze a migration leaves that to the removal of the staging directory. */
static int empty_spare(struct data_sender_dir_state *d)
{
	struct file_tree_inode *dir = d->tree.spare;
	int err = 0;

	while (!err && (dir != d->tree.spare || !LIST_EMPTY(&dir->children))) {
		struct file_tree_dentry *name = LIST_FIRST(&dir->children) ?: LIST_FIRST(&dir->names);

		dir = LIST_EMPTY(&name->node->children) ? name->dir : name->node;
		if (dir == name->node)
			continue;
		if (dir == d->tree.spare && d->sender->pass != DATA_PASS_ROUND && !d->sender->source.one_way)
			file_tree_remove_dentry(&d->tree, name);
		else
			err = remove_name(d, name);
	}
	return err;
}

int data_sender_send_changed_dir_entries(struct data_sender_dir_state *d)
{
	int result = 1;

	for (int i = 0; result > 0 && (i < RETRIES || d->sender->pass >= DATA_PASS_FROZEN); i++)
		result = examine_queue(d);
	return result < 0 ? result : empty_spare(d);
}
