/* SPDX-License-Identifier: GPL-2.0 */
/* Who has made a carrier or a filter, and so keeps the module. Constant. */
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

/* It is the caller. name: as user space gave it. 0 or -EINVAL. */
int owner_init(struct carrier_owner *o, const char name[SSI_CARRIER_NAME]);
void owner_release(struct carrier_owner *o);
/* The beginning of its line in /proc. */
void owner_show(struct seq_file *seq, const char *what, const struct carrier_owner *o);

#endif
