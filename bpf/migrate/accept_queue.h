/* SPDX-License-Identifier: GPL-2.0 */
/* The records that bpf/migrate/accept_queue.bpf.c writes for the accept queue of a UNIX socket. */
#ifndef SSI_ACCEPT_QUEUE_RECORD_H
#define SSI_ACCEPT_QUEUE_RECORD_H

#include <linux/types.h>

#define ACCEPT_QUEUE_BYTES (4 << 20)

#define WAITING_SHUT_WRITE 1 /* the client's shutdown(), in the kernel's encoding for the server's end */
#define WAITING_SHUT_READ  2

/*
 * A connection is followed by `bytes` bytes, which hold each message as a __u32 length and the data, and then
 * by the IDs of `groups` groups. This is an image format.
 */
struct waiting_connection {
	__u32 client;	/* inode of the client's socket, or 0 if the client has closed it */
	__u32 uid, gid; /* SO_PEERCRED */
	__u32 bytes;
	__u8 shutdown;
	/*
	 * The messages are missing or incomplete. BPF cannot read urgent data, passed file descriptors,
	 * or the pages in which the kernel stores a large write.
	 */
	__u8 unreadable;
	__u16 groups; /* SO_PEERGROUPS */
};

struct queued_connection {
	__s32 pid; /* of SO_PEERCRED, or 0 if the client is not in the PID namespace of the listener's process */
	struct waiting_connection connection;
};

#endif
