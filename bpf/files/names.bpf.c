// SPDX-License-Identifier: GPL-2.0
/*
 * Reports the changes of applications that a fanotify mark on their mounts misses. A mark on the file system would see
 * them too, but would make every program on the node pay for events. Here, a process outside the applications pays for
 * one lookup. The path hooks run once for each call, whereas overlayfs repeats the inode hooks for its layers.
 */
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_tracing.h>

#include "bpf/pid_types.h"
#include "names.h"

#define APPLICATIONS 16384
#define OWN_NAMES    65536 /* the removal of a forgotten one is reported */
#define RING_SIZE    (4 << 20)
#define NAME_BYTES   256

#define S_IFMT		0170000
#define S_IFREG		0100000
#define S_IFDIR		0040000
#define S_IFLNK		0120000
#define FMODE_WRITE	2
#define FMODE_CREATED	0x100000
#define RENAME_EXCHANGE 2
#define ATTR_MODE	1
#define ATTR_UID	2
#define ATTR_GID	4
#define ATTR_TIMES	0x30000 /* the two flags of utimensat() */

#define OWN_XATTRS "trusted.netssi."

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

typedef struct {
	unsigned int val;
} kuid_t, kgid_t;

struct super_block {
	__u32 s_dev;
};
struct inode {
	unsigned short i_mode;
	unsigned long i_ino;
	kuid_t i_uid;
	kgid_t i_gid;
};
struct inode_operations {
	void *get_inode_acl;
};
struct iattr {
	unsigned int ia_valid;
	unsigned short ia_mode;
	kuid_t ia_uid;
	kgid_t ia_gid;
};
struct qstr {
	const unsigned char *name;
};
struct dentry {
	struct dentry *d_parent;
	struct qstr d_name;
	struct inode *d_inode;
	struct super_block *d_sb;
};
struct vfsmount {
	int mnt_flags;
};
struct mount {
	struct vfsmount mnt;
	int mnt_id;
};
struct path {
	struct vfsmount *mnt;
	struct dentry *dentry;
};
struct file {
	unsigned int f_mode;
	struct path f_path;
};
struct mnt_namespace {
	struct ns_common ns;
};
struct nsproxy {
	struct mnt_namespace *mnt_ns;
};
struct task_struct {
	struct pid *thread_pid;
	struct nsproxy *nsproxy;
	const struct cred *cred, *real_cred;
};

#pragma clang attribute pop

enum hook {
	HOOK_OPEN,
	HOOK_TRUNCATE,
	HOOK_SYMLINK,
	HOOK_LINK,
	HOOK_UNLINK,
	HOOK_RENAME,
	HOOK_SETATTR,
	HOOK_SETXATTR,
	HOOK_REMOVEXATTR,
	HOOK_ACL,
	HOOK_FLAGS,
	HOOKS
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, APPLICATIONS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u32);
	__type(value, struct names_subscription);
} subscribed SEC(".maps");

/* The key_of() each name that an application has created. Its temporary files thus cause no reports. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, OWN_NAMES);
	__type(key, __u64);
	__type(value, __u8);
} own SEC(".maps");

/* Each hook has its own slot, because hooks can preempt each other. The kernel never nests two runs of one hook. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, HOOKS);
	__type(key, __u32);
	__type(value, struct name_report);
} drafts SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, RING_SIZE);
} reports SEC(".maps");

struct caller {
	struct names_subscription *application;
	__u32 pid_namespace;
	__u32 hook;
};

/* Returns false unless the process is in or below the PID namespace of an application. */
static __always_inline int find_caller(struct caller *c, enum hook hook)
{
	struct task_struct *task = bpf_get_current_task_btf();
	const unsigned int level = task->thread_pid->level;

	c->hook = hook;
	for (unsigned int i = 1; i <= level && i <= PID_LEVELS; i++) {
		struct upid *seen = upid_at(BPF_CORE_READ(task, thread_pid), i);

		c->pid_namespace = BPF_CORE_READ(seen, ns, ns.inum);
		c->application = bpf_map_lookup_elem(&subscribed, &c->pid_namespace);
		if (c->application)
			return 1;
	}
	return 0;
}

/* ---- the application's own names ---- */

static __always_inline __u64 mix(__u64 hash, __u64 word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15;
	return hash ^ hash >> 29;
}

static __always_inline __u64 key_of(const struct caller *c, struct dentry *name)
{
	__u64 words[NAME_BYTES / sizeof(__u64)] = {}, key = c->application->creator;

	bpf_probe_read_kernel_str(words, sizeof(words), name->d_name.name);
	key = mix(mix(mix(0, key), name->d_sb->s_dev), name->d_parent->d_inode->i_ino);
	for (unsigned int i = 0; i < NAME_BYTES / sizeof(__u64) && words[i]; i++)
		key = mix(key, words[i]);
	return key;
}

static __always_inline void note_creation(const struct caller *c, struct dentry *name)
{
	const __u64 key = key_of(c, name);

	bpf_map_update_elem(&own, &key, &(__u8){0}, BPF_ANY);
}

/* ---- reports ---- */

struct walk {
	struct name_report *report;
	struct dentry *at;
	__u64 length;
};

static long add_component(__u32 index, struct walk *w)
{
	struct dentry *at = w->at, *parent = BPF_CORE_READ(at, d_parent);
	__u64 length = w->length;

	barrier_var(length);
	if (parent == at || length >= NAMES_PATH_BYTES)
		return 1;
	w->length = length + bpf_probe_read_kernel_str(w->report->components + length, NAME_BYTES,
						       BPF_CORE_READ(at, d_name.name));
	w->at = parent;
	return 0;
}

/* Sockets and named pipes have no content, and devices are the node's. */
static __always_inline int is_file(struct dentry *name)
{
	const unsigned int type = name->d_inode->i_mode & S_IFMT;

	return type == S_IFREG || type == S_IFDIR || type == S_IFLNK;
}

static __always_inline void report(const struct caller *c, enum name_change change, struct vfsmount *through,
				   struct dentry *name)
{
	struct mount *mount = (void *)through - bpf_core_field_offset(struct mount, mnt);
	struct walk w = {bpf_map_lookup_elem(&drafts, &c->hook), name};
	__u64 length;

	if (!w.report)
		return;
	w.report->pid_namespace = c->pid_namespace;
	w.report->change = change;
	w.report->device = name->d_sb->s_dev;
	w.report->mount = through ? BPF_CORE_READ(mount, mnt_id) : -1;
	bpf_loop(NAMES_PATH_BYTES, add_component, &w, 0);
	length = w.length;
	barrier_var(length);
	if (length >= NAMES_PATH_BYTES)
		length = 0;
	if (bpf_ringbuf_output(&reports, w.report,
			       __builtin_offsetof(struct name_report, components) + length, 0))
		c->application->lost = 1;
}

static __always_inline void note_removal(const struct caller *c, const struct path *dir, struct dentry *name)
{
	const __u64 key = key_of(c, name);

	if (bpf_map_delete_elem(&own, &key) && is_file(name))
		report(c, NAME_REMOVED, dir->mnt, name);
}

/* A name whose file is replaced keeps its origin. */
static __always_inline void note_arrival(const struct caller *c, const struct path *dir, struct dentry *name)
{
	if (!name->d_inode)
		note_creation(c, name);
	report(c, NAME_CHANGED, dir->mnt, name);
}

/* The hooks for attributes know no mount. overlayfs repeats them for its layers, with other credentials. */
static __always_inline void note_attribute(enum hook hook, struct dentry *name)
{
	struct task_struct *task = bpf_get_current_task_btf();
	struct caller c;
	__u64 key;

	if (!find_caller(&c, hook) || !is_file(name) ||
	    BPF_CORE_READ(task, cred) != BPF_CORE_READ(task, real_cred))
		return;
	key = key_of(&c, name);
	if (!bpf_map_lookup_elem(&own, &key))
		report(&c, NAME_CHANGED, 0, name);
}

/* A restore marks files from within the application's namespace. */
static __always_inline void note_xattr(enum hook hook, struct dentry *name, const char *xattr)
{
	char start[sizeof(OWN_XATTRS)] = {};

	bpf_probe_read_kernel_str(start, sizeof(start), xattr);
#pragma unroll
	for (unsigned int i = 0; i < sizeof(start); i++) {
		if (start[i] != OWN_XATTRS[i]) {
			note_attribute(hook, name);
			return;
		}
	}
}

/* ---- hooks ---- */

SEC("fentry/security_file_open")
int BPF_PROG(on_open, struct file *file)
{
	struct caller c;

	if (!(file->f_mode & (FMODE_WRITE | FMODE_CREATED)) || !find_caller(&c, HOOK_OPEN) ||
	    !is_file(file->f_path.dentry))
		return 0;
	if (file->f_mode & FMODE_CREATED)
		note_creation(&c, file->f_path.dentry);
	if (!(file->f_mode & FMODE_WRITE) ||
	    bpf_get_current_task_btf()->nsproxy->mnt_ns->ns.inum != c.application->mount_namespace)
		report(&c, NAME_OPENED, file->f_path.mnt, file->f_path.dentry);
	return 0;
}

SEC("fentry/security_path_truncate")
int BPF_PROG(on_truncate, const struct path *file)
{
	struct caller c;

	if (find_caller(&c, HOOK_TRUNCATE))
		report(&c, NAME_CHANGED, file->mnt, file->dentry);
	return 0;
}

/* An empty directory does not count, but it can be renamed later. */
SEC("fentry/security_path_mkdir")
int BPF_PROG(on_mkdir, const struct path *dir, struct dentry *name)
{
	struct caller c;

	if (find_caller(&c, HOOKS))
		note_creation(&c, name);
	return 0;
}

SEC("fentry/security_path_symlink")
int BPF_PROG(on_symlink, const struct path *dir, struct dentry *name)
{
	struct caller c;

	if (find_caller(&c, HOOK_SYMLINK))
		note_arrival(&c, dir, name);
	return 0;
}

SEC("fentry/security_path_link")
int BPF_PROG(on_link, struct dentry *old, const struct path *dir, struct dentry *name)
{
	struct caller c;

	if (find_caller(&c, HOOK_LINK) && is_file(old))
		note_arrival(&c, dir, name);
	return 0;
}

SEC("fentry/security_path_unlink")
int BPF_PROG(on_unlink, const struct path *dir, struct dentry *name)
{
	struct caller c;

	/* This hook precedes the EISDIR of a program that tries unlink() before rmdir(). */
	if (find_caller(&c, HOOK_UNLINK) && (name->d_inode->i_mode & S_IFMT) != S_IFDIR)
		note_removal(&c, dir, name);
	return 0;
}

SEC("fentry/security_path_rename")
int BPF_PROG(on_rename, const struct path *old_dir, struct dentry *old, const struct path *dir,
	     struct dentry *name, unsigned int flags)
{
	struct caller c;

	if (!find_caller(&c, HOOK_RENAME) || !is_file(old))
		return 0;
	if (flags & RENAME_EXCHANGE)
		note_arrival(&c, old_dir, old);
	else
		note_removal(&c, old_dir, old);
	note_arrival(&c, dir, name);
	return 0;
}

/* Many servers set the owner and mode that their files already have. */
SEC("fentry/security_inode_setattr")
int BPF_PROG(on_setattr, void *idmap, struct dentry *name, struct iattr *to)
{
	const struct inode *now = name->d_inode;

	if ((to->ia_valid & ATTR_MODE && to->ia_mode != now->i_mode) ||
	    (to->ia_valid & ATTR_UID && to->ia_uid.val != now->i_uid.val) ||
	    (to->ia_valid & ATTR_GID && to->ia_gid.val != now->i_gid.val) || to->ia_valid & ATTR_TIMES)
		note_attribute(HOOK_SETATTR, name);
	return 0;
}

SEC("fentry/security_inode_setxattr")
int BPF_PROG(on_setxattr, void *idmap, struct dentry *name, const char *xattr)
{
	note_xattr(HOOK_SETXATTR, name, xattr);
	return 0;
}

SEC("fentry/security_inode_removexattr")
int BPF_PROG(on_removexattr, void *idmap, struct dentry *name, const char *xattr)
{
	note_xattr(HOOK_REMOVEXATTR, name, xattr);
	return 0;
}

/* Before Linux 6.2, the two hooks above see ACLs, and this function takes an inode. */
SEC("fentry/set_posix_acl")
int BPF_PROG(on_acl, void *idmap, struct dentry *name)
{
	if (bpf_core_field_exists(struct inode_operations, get_inode_acl))
		note_attribute(HOOK_ACL, name);
	return 0;
}

SEC("fentry/vfs_fileattr_set")
int BPF_PROG(on_chattr, void *idmap, struct dentry *name)
{
	note_attribute(HOOK_FLAGS, name);
	return 0;
}

char _license[] SEC("license") = "GPL";
