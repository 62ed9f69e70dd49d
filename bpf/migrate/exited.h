/* SPDX-License-Identifier: GPL-2.0 */
/* The table of exited.bpf.c. A slot is PID << 32 | NAMESPACE, so that one store replaces it. */
#ifndef SSI_BPF_EXITED_H
#define SSI_BPF_EXITED_H

#include <linux/types.h>

#define EXITED_SLOTS 32768 /* indexed by PID; twice the default length of a fanotify queue */

struct exited_table {
	__u64 reader; /* the namespace whose PIDs index the slots */
	__u64 slots[EXITED_SLOTS];
};

#endif
