// SPDX-License-Identifier: GPL-2.0
/* Remembers the applications that connect from the node's own address or from a chosen VIP. */
#include "ephemeral_int.h"

#include <string.h>

#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/bpf/dip_sources.h"

static void write_group(struct datapath *dp, const struct source_group *g, bool on)
{
	int err;

	if (!dp->bpf)
		return;
	err = g->vip.family ? dip_sources_choose(dp->bpf, g->cgroup, on ? &g->vip : nullptr)
			    : dip_bpf_set_cgroup_uses_node_ip(dp->bpf, g->cgroup, on);
	if (err)
		log_err("cannot select the source address of an application: %s", strerror(-err));
}

void ephemeral_ports_set_cgroup_source_ip(struct datapath *dp, uint64_t cgroup, const char *vip, bool on)
{
	struct ephemeral_ports *s = dp ? dp->ephemeral_ports : nullptr;
	struct source_group group = {.cgroup = cgroup};
	size_t i = 0;

	if (!s || (vip && !ipaddr_parse(vip, &group.vip)))
		return;
	while (i < s->n_groups && s->groups[i].cgroup != cgroup)
		i++;
	if (on && i == s->n_groups) {
		s->groups = grow(s->groups, &s->groups_size, i * sizeof(group), sizeof(group));
		s->groups[s->n_groups++] = group;
	} else if (!on && i < s->n_groups) {
		s->groups[i] = s->groups[--s->n_groups];
	}
	write_group(dp, &group, on);
}

bool ephemeral_ports_cgroup_has_source(const struct datapath *dp, uint64_t cgroup, const struct ipaddr *vip)
{
	const struct ephemeral_ports *s = dp->ephemeral_ports;

	for (size_t i = 0; s && i < s->n_groups; i++)
		if (s->groups[i].cgroup == cgroup)
			return ipaddr_equal(&s->groups[i].vip, vip);
	return false;
}

void ephemeral_ports_write_cgroups_to_bpf(struct datapath *dp)
{
	for (size_t i = 0; dp->ephemeral_ports && i < dp->ephemeral_ports->n_groups; i++)
		write_group(dp, &dp->ephemeral_ports->groups[i], true);
}
