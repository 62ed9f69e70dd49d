// SPDX-License-Identifier: GPL-2.0
#include "dip_sources.h"

#include <stdlib.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "bpf/ports/source_map.h"
#include "dip_bpf_int.h"
#include "userland/lib/util/grow.h"

static bool is_listed(const struct source_key *key, const struct source_prefix *prefixes, size_t n)
{
	struct source_prefix like = {ipaddr_of((uint8_t)key->family, &key->addr),
				     (uint8_t)(key->bits - SOURCE_FAMILY_BITS)};

	return n && bsearch(&like, prefixes, n, sizeof(like), source_prefix_compare);
}

/* The map lists longer prefixes first. They are deleted last, like the routes in source_route.c. */
static void delete_others(int map, const struct source_prefix *prefixes, size_t n)
{
	struct source_key key, *others = NULL;
	size_t count = 0, size = 0;

	for (int err = bpf_map_get_next_key(map, NULL, &key); !err;
	     err = bpf_map_get_next_key(map, &key, &key)) {
		if (is_listed(&key, prefixes, n))
			continue;
		others = grow(others, &size, count * sizeof(key), sizeof(key));
		others[count++] = key;
	}
	while (count--)
		bpf_map_delete_elem(map, &others[count]);
	free(others);
}

int dip_sources_set(struct dip_bpf *d, const struct source_prefix *prefixes, size_t n)
{
	int map = bpf_map__fd(d->skel->maps.dip_sources), err = 0;

	for (size_t i = n; i-- && !err;) {
		const struct source_prefix *p = &prefixes[i];
		struct source_key key = {SOURCE_FAMILY_BITS + p->len, p->net.family, ipaddr_dip(&p->net)};
		union dip_addr vip = p->vip ? ipaddr_dip(&p->vip->addr) : (union dip_addr){};

		err = bpf_map_update_elem(map, &key, &vip, BPF_ANY);
	}
	delete_others(map, prefixes, n);
	return err;
}

int dip_sources_reroute_fd(const struct dip_bpf *d)
{
	return bpf_program__fd(d->skel->progs.dip_source_reroute);
}

bool dip_sources_take_rerouted(struct dip_bpf *d)
{
	return __atomic_exchange_n(&d->skel->bss->dip_rerouted, 0, __ATOMIC_RELAXED);
}
