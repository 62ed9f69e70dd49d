/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads epoll entries for tcp_connections.bpf.c, several times faster than the kernel prints fdinfo. No lock is taken,
 * so ckpt/fastpath/epoll.c uses the entries of a set only if their number equals the size of its tree.
 */
#ifndef SSI_EPOLL_EXPORT_H
#define SSI_EPOLL_EXPORT_H

#include <linux/bpf.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "tcp_export.h"
#include "tcp_export_types.h"

#define TREE_STEPS_MAX (1 << 22)
#define COLOUR_BITS    3UL

static __always_inline bool is_epoll_set(const struct file *file)
{
	char name[16] = {0};

	if (file->f_inode->i_sb->s_magic != ANON_INODE_FS_MAGIC)
		return false;
	bpf_probe_read_kernel_str(name, sizeof(name), BPF_CORE_READ(file, f_path.dentry, d_name.name));
	return bpf_strncmp(name, sizeof(name), "[eventpoll]") == 0;
}

struct tree_walk {
	const struct rb_node *at, *from;
	__u64 nodes;
};

/* The walk comes to a node from its parent, and then from each of its children. */
static long walk_tree(__u32 step, struct tree_walk *walk)
{
	const struct rb_node *parent, *next;
	struct rb_node node;

	(void)step;
	if (bpf_probe_read_kernel(&node, sizeof(node), walk->at))
		return 1;
	parent = (void *)(node.__rb_parent_color & ~COLOUR_BITS);
	next = node.rb_right && walk->from != node.rb_right ? node.rb_right : parent;
	if (walk->from == parent) {
		walk->nodes++;
		next = node.rb_left ?: next;
	}
	walk->from = walk->at;
	walk->at = next;
	return !next;
}

static __always_inline void describe_epoll_set(struct epoll_export *out, const struct file *file)
{
	const struct eventpoll *set = BPF_CORE_READ(file, private_data);
	struct tree_walk walk = {0};

	if (!bpf_core_field_exists(set->rbr.rb_root))
		return;
	walk.at = BPF_CORE_READ(set, rbr.rb_root.rb_node);
	bpf_loop(TREE_STEPS_MAX, walk_tree, &walk, 0);
	out->set = walk.at ? 0 : (__u64)set;
	out->entries = walk.nodes;
}

static __always_inline void describe_epoll_entry(struct tcp_export *out, const struct file *file)
{
	const struct epitem *item = NULL;

	if (!bpf_core_field_exists(item->fllink) || !bpf_core_field_exists(item->ffd.fd) || !file->f_ep ||
	    file->f_pos)
		return;
	item = (void *)BPF_CORE_READ(file, f_ep, first) - bpf_core_field_offset(struct epitem, fllink);
	if (BPF_CORE_READ(item, ffd.fd) != out->fd)
		return;
	out->inode = file->f_inode->i_ino;
	out->epoll.set = (__u64)BPF_CORE_READ(item, ep);
	out->epoll.data = BPF_CORE_READ(item, event.data);
	out->epoll.events = BPF_CORE_READ(item, event.events);
	out->epoll.device = file->f_inode->i_sb->s_dev;
}

#endif
