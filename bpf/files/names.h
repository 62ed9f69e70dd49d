/* SPDX-License-Identifier: GPL-2.0 */
/* The subscriptions and the reports of names.bpf.c. */
#ifndef SSI_BPF_NAMES_H
#define SSI_BPF_NAMES_H

#include <linux/types.h>

#define NAMES_PATH_BYTES 4096

/* The key is the inode number of the application's PID namespace. */
struct names_subscription {
	__u64 creator; /* is the same for all runs of a service, and otherwise unique */
	__u32 mount_namespace;
	__u32 lost; /* a report did not fit into the ring */
};

enum name_change {
	NAME_REMOVED, /* the application had not created the name */
	NAME_CHANGED, /* by rename(), link(), symlink(), truncate() or a call that sets an attribute */
	NAME_OPENED,  /* for writing in another mount namespace, or created without write access */
};

/* A report precedes the call's last checks, so the call may fail. */
struct name_report {
	__u32 pid_namespace;
	__u32 change; /* enum name_change */
	__u32 device; /* these two are as in mountinfo */
	__s32 mount;  /* -1 if it is unknown */
	/* The path within the file system. The last component comes first, and each has a NUL. It is empty if too long. */
	char components[NAMES_PATH_BYTES + 256];
};

#endif
