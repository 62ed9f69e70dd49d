// SPDX-License-Identifier: GPL-2.0
/* Manages the BPF map of pending connections to recreate, and lists handshakes in progress. */
#include <bpf/bpf.h>
#include <bpf/btf.h>
#include <bpf/libbpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/bpf/inspect/handshakes.h"

#define REQSK_KFUNC "bpf_sk_assign_tcp_reqsk"

static int map_of(const struct dip_bpf *d)
{
	return bpf_map__fd(d->skel->maps.dip_pending);
}

bool dip_bpf_probe_reqsk_support(void)
{
	struct btf *btf = btf__load_vmlinux_btf();
	bool known = btf && btf__find_by_name_kind(btf, REQSK_KFUNC, BTF_KIND_FUNC) > 0;

	btf__free(btf);
	return known;
}

void dip_bpf_load_half_open_iterator(struct dip_bpf *d)
{
	d->half_open_fd = handshakes_open();
}

int dip_bpf_for_each_half_open_conn(const struct dip_bpf *d, dip_half_open_fn *fn, void *arg)
{
	return handshakes_each(d->half_open_fd, fn, arg);
}

bool dip_bpf_can_restore_pending_conns(const struct dip_bpf *d)
{
	return d->pending_conns && handshakes_cookies_on();
}

int dip_bpf_add_pending_conn(struct dip_bpf *d, const struct dip_pending_key *k,
			     const struct dip_pending_conn *e)
{
	int err = bpf_map_update_elem(map_of(d), k, e, BPF_ANY);

	if (!err)
		d->skel->bss->dip_pending_any = 1;
	return err;
}

void dip_bpf_del_pending_conn(struct dip_bpf *d, const struct dip_pending_key *k)
{
	struct dip_pending_key next;

	bpf_map_delete_elem(map_of(d), k);
	if (bpf_map_get_next_key(map_of(d), nullptr, &next))
		d->skel->bss->dip_pending_any = 0;
}

bool dip_bpf_has_pending_conn(const struct dip_bpf *d, const struct dip_pending_key *k)
{
	struct dip_pending_conn e;

	return !bpf_map_lookup_elem(map_of(d), k, &e);
}
