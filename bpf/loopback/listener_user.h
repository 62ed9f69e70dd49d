/* SPDX-License-Identifier: GPL-2.0 */
/* The record that bpf/loopback/listener_users.bpf.c writes for a listening UNIX socket. */
#ifndef SSI_LISTENER_USER_H
#define SSI_LISTENER_USER_H

#include <linux/types.h>

struct listener_user {
	__u32 inode;
	__u32 uid, gid; /* of the caller of listen(), which its clients see in SO_PEERCRED */
};

#endif
