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

#include "names.h"

#define LEVELS	     32 /* MAX_PID_NS_LEVEL */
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

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct super_block {
	__u32 s_dev;
};
struct inode {
	unsigned short i_mode;
	unsigned long i_ino;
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
struct ns_common {
	unsigned int inum;
};
struct mnt_namespace {
	struct ns_common ns;
};
struct nsproxy {
	struct mnt_namespace *mnt_ns;
};
struct pid_namespace {
	struct ns_common ns;
};
struct upid {
	struct pid_namespace *ns;
};
struct pid {
	unsigned int level;
	struct upid numbers[1];
};
struct task_struct {
	struct pid *thread_pid;
	struct nsproxy *nsproxy;
};

#pragma clang attribute pop

enum hook { HOOK_OPEN, HOOK_TRUNCATE, HOOK_SYMLINK, HOOK_LINK, HOOK_UNLINK, HOOK_RENAME, HOOKS };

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
	for (unsigned int i = 1; i <= level && i <= LEVELS; i++) {
		struct upid *seen = (void *)BPF_CORE_READ(task, thread_pid) +
				    bpf_core_field_offset(struct pid, numbers) +
				    i * bpf_core_type_size(struct upid);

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
	__u64 words[NAME_BYTES / sizeof(__u64)] = {}, key = c->application->serial;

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
	w.report->mount = BPF_CORE_READ(mount, mnt_id);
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
	if (bpf_get_current_task_btf()->nsproxy->mnt_ns->ns.inum != c.application->mount_namespace)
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

char _license[] SEC("license") = "GPL";
