// SPDX-License-Identifier: GPL-2.0
#include "datapath_expected.h"

#include <sys/param.h>

#include "userland/netd/datapath/datapath_int.h"

static uint8_t expected[DATAPATH_VIPS][(UINT16_MAX + 1) / NBBY];

static void write_flag(struct datapath *dp, const struct vip *v, uint16_t port)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(dp->bpf);
	struct dip_slot s = dip_port_slot_get(mem, v->slot, false, port);

	if (!(s.flags & DIP_SLOT_EXPECTED) == !isset(expected[v->value.index], port))
		return;
	s.flags ^= DIP_SLOT_EXPECTED;
	dip_port_slot_set(mem, v->slot, false, port, s);
}

void datapath_expect_listener(struct datapath *dp, const struct port_claim_key *k, bool is_expected)
{
	const struct vip *v = datapath_port_get_exposed_vip(dp, k);

	if (is_expected)
		setbit(expected[k->vip], k->port);
	else
		clrbit(expected[k->vip], k->port);
	if (v)
		write_flag(dp, v, k->port);
}

void datapath_expected_write_to_bpf(struct datapath *dp, const struct vip *v)
{
	for (uint32_t port = 0; port <= UINT16_MAX; port++)
		write_flag(dp, v, (uint16_t)port);
}
