/* SPDX-License-Identifier: GPL-2.0 */
/* The process that created a carrier or filter and thus pins the module. The record is immutable. */
#ifndef DYNSTREAM_CARRIER_OWNER_H
#define DYNSTREAM_CARRIER_OWNER_H

#include <linux/sched.h>
#include <ssi/carrier.h>

struct net;
struct seq_file;

struct carrier_owner {
	struct net *net;
	struct pid *pid;
	char comm[TASK_COMM_LEN];
	char name[SSI_CARRIER_NAME];
};

/* Record the current task as the owner. `name` is unvalidated user input. Returns 0 or -EINVAL. */
int owner_init(struct carrier_owner *o, const char name[SSI_CARRIER_NAME]);
void owner_release(struct carrier_owner *o);
/* Print the start of the owner's line in /proc. */
void owner_show(struct seq_file *seq, const char *what, const struct carrier_owner *o);

#endif
