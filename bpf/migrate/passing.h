/* SPDX-License-Identifier: GPL-2.0 */
/* The records of passing.bpf.c. */
#ifndef SSI_BPF_PASSING_H
#define SSI_BPF_PASSING_H

#include <linux/types.h>

#define PASSING_NAME_BYTES 112 /* sun_path, rounded up to words */
#define PASSING_SLOTS	   16

/* A named UNIX socket over which an application and another program have passed a descriptor or an urgent byte. */
struct passing_socket {
	char names[2][PASSING_NAME_BYTES]; /* sun_path of the sender and the receiver, filled with zeros */
	__u64 hashes[2];		   /* of the names; 0 for an unnamed end */
};

/* The key is the inode number of the application's PID namespace. The oldest slot is overwritten first. */
struct passing_record {
	__u64 n;
	struct passing_socket slots[PASSING_SLOTS];
};

#endif
