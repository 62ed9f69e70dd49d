/* SPDX-License-Identifier: GPL-2.0 */
/* The state of a search with the iterators in shared_files.bpf.c. */
#ifndef SSI_BPF_SHARED_FILES_H
#define SSI_BPF_SHARED_FILES_H

#include <linux/types.h>

#define SHARED_FILES_MAX 8

/* A descriptor, the socket with an unread message, or a mapping. The PID is that in the reader's namespace. */
struct file_use {
	__s32 pid, fd;	  /* fd is -1 for a mapping */
	__u64 start, end; /* of a mapping */
};

struct shared_files_search {
	__u32 is_outside; /* set by the reader: the iterators now visit all processes, and not the application's */
	__u32 is_full;	  /* the table lacks some of the application's files */
	__u32 has_memory; /* it has files that another process could have mapped */
	__u32 n;
	__u64 pid_namespace; /* the application's */
	struct file_use current;
	struct shared_file {
		struct file_use own;
		__s64 outside_pid;
	} found[SHARED_FILES_MAX];
};

#endif
