// SPDX-License-Identifier: GPL-2.0
/* Remembers the applications that connect from the node's own address. */
#include "ephemeral_int.h"

#include <string.h>

#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"

static void set_cgroup_source(struct datapath *dp, uint64_t cgroup, bool node)
{
	int err = dp->bpf ? dip_bpf_set_cgroup_uses_node_ip(dp->bpf, cgroup, node) : 0;

	if (err)
		log_err("cannot select the source address of an application: %s", strerror(-err));
}

void ephemeral_ports_set_cgroup_source_ip(struct datapath *dp, uint64_t cgroup, bool node)
{
	struct ephemeral_ports *s = dp ? dp->ephemeral_ports : NULL;
	size_t i = 0;

	if (!s)
		return;
	while (i < s->n_groups && s->groups[i] != cgroup)
		i++;
	if (node && i == s->n_groups) {
		s->groups = grow(s->groups, &s->groups_size, i * sizeof(cgroup), sizeof(cgroup));
		s->groups[s->n_groups++] = cgroup;
	} else if (!node && i < s->n_groups) {
		s->groups[i] = s->groups[--s->n_groups];
	}
	set_cgroup_source(dp, cgroup, node);
}

void ephemeral_ports_write_cgroups_to_bpf(struct datapath *dp)
{
	for (size_t i = 0; dp->ephemeral_ports && i < dp->ephemeral_ports->n_groups; i++)
		set_cgroup_source(dp, dp->ephemeral_ports->groups[i], true);
}
