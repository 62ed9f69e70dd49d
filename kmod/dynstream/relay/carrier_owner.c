// SPDX-License-Identifier: GPL-2.0
/* Record and print the process that owns a carrier or filter. */
#include <linux/ctype.h>
#include <linux/nsproxy.h>
#include <linux/pid.h>
#include <linux/seq_file.h>
#include <net/net_namespace.h>

#include "carrier_owner.h"

int owner_init(struct carrier_owner *o, const char name[SSI_CARRIER_NAME])
{
	size_t len = strnlen(name, SSI_CARRIER_NAME), i;

	if (!len || len == SSI_CARRIER_NAME)
		return -EINVAL;
	for (i = 0; i < len; i++)
		if (!isgraph(name[i]))
			return -EINVAL;
	strscpy(o->name, name, sizeof(o->name));
	get_task_comm(o->comm, current);
	o->net = get_net(current->nsproxy->net_ns);
	o->pid = get_pid(task_tgid(current));
	return 0;
}

void owner_release(struct carrier_owner *o)
{
	put_pid(o->pid);
	put_net(o->net);
}

void owner_show(struct seq_file *seq, const char *what, const struct carrier_owner *o)
{
	seq_printf(seq, "%s name=%s pid=%d command=", what, o->name, pid_vnr(o->pid));
	seq_escape(seq, o->comm, " \t\n\\");
}
