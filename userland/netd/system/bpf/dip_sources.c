// SPDX-License-Identifier: GPL-2.0
#include "dip_sources.h"

#include <errno.h>
#include <stdlib.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "bpf/ports/source_map.h"
#include "dip_bpf_int.h"
#include "userland/lib/util/grow.h"

static bool is_listed(const struct source_key *key, const struct source_plan *plan)
{
	struct source_prefix like = {ipaddr_of((uint8_t)(key->family & ~SOURCE_UNCERTAIN), &key->addr),
				     (uint8_t)(key->bits - SOURCE_FAMILY_BITS)};

	return plan->n && !!(key->family & SOURCE_UNCERTAIN) == plan->opaque &&
	       bsearch(&like, plan->at, plan->n, sizeof(like), source_prefix_compare);
}

/* The map lists longer prefixes first. They are deleted last, like the routes in source_route.c. */
static void delete_others(int map, const struct source_plan *plan)
{
	struct source_key key, *others = nullptr;
	size_t count = 0, size = 0;

	for (int err = bpf_map_get_next_key(map, nullptr, &key); !err;
	     err = bpf_map_get_next_key(map, &key, &key)) {
		if (is_listed(&key, plan))
			continue;
		others = grow(others, &size, count * sizeof(key), sizeof(key));
		others[count++] = key;
	}
	while (count--)
		bpf_map_delete_elem(map, &others[count]);
	free(others);
}

int dip_sources_set(struct dip_bpf *d, const struct source_plan *plan)
{
	int map = bpf_map__fd(d->skel->maps.dip_sources), err = 0;

	for (size_t i = plan->n; i-- && !err;) {
		const struct source_prefix *p = &plan->at[i];
		struct source_key key = {SOURCE_FAMILY_BITS + p->len,
					 p->net.family | (plan->opaque ? SOURCE_UNCERTAIN : 0),
					 ipaddr_dip(&p->net)};
		union dip_addr vip = p->vip ? ipaddr_dip(&p->vip->addr) : (union dip_addr){};

		err = bpf_map_update_elem(map, &key, &vip, BPF_ANY);
	}
	delete_others(map, plan);
	return err;
}

static int set_or_delete(const struct bpf_map *map, uint64_t cgroup, const void *value)
{
	const int err = value ? bpf_map_update_elem(bpf_map__fd(map), &cgroup, value, BPF_ANY)
			      : bpf_map_delete_elem(bpf_map__fd(map), &cgroup);

	return err == -ENOENT ? 0 : err;
}

int dip_sources_choose(struct dip_bpf *d, uint64_t cgroup, const struct ipaddr *vip)
{
	return set_or_delete(d->skel->maps.dip_source_groups, cgroup,
			     vip ? &(struct source_choice){ipaddr_dip(vip), vip->family} : nullptr);
}

int dip_sources_limit(struct dip_bpf *d, uint64_t cgroup, const struct listen_list *vips)
{
	return set_or_delete(d->skel->maps.dip_app_vips, cgroup, vips);
}

int dip_sources_reroute_fd(const struct dip_bpf *d)
{
	return bpf_program__fd(d->skel->progs.dip_source_reroute);
}

bool dip_sources_take_rerouted(struct dip_bpf *d)
{
	return __atomic_exchange_n(&d->skel->bss->dip_rerouted, 0, __ATOMIC_RELAXED);
}
