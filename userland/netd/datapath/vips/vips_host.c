// SPDX-License-Identifier: GPL-2.0
#include "vips_host.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/net/undo.h"
#include "userland/netd/system/vip/vip_rules.h"

static_assert(VIP_RULES_MAX >= DATAPATH_VIPS * (1 + VIP_UPLINKS_MAX), "each uplink needs a rule");

int vips_host_install_routing_rules(struct datapath *dp)
{
	struct vip_rule rules[VIP_RULES_MAX];
	size_t n = 0;

	if (dp->state == DATAPATH_LOADING && dp->synced) /* the previous netd's VIPs are still in use */
		return 0;
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		if (!dp->vips[i].exposed)
			continue;
		rules[n].addr = vip_ip_address(&dp->vips[i]);
		rules[n].slot = dp->vips[i].slot;
		memcpy(rules[n++].dev, dp->vips[i].link.name, IFNAMSIZ);
		for (size_t k = 0; k < dp->vips[i].n_uplinks; k++) {
			rules[n].addr = vip_ip_address(&dp->vips[i]);
			memcpy(rules[n++].dev, dp->vips[i].uplinks[k].link.name, IFNAMSIZ);
		}
	}
	return vip_rules_set(dp->rtnl, rules, n);
}

/* Returns a setting of one digit, or 0 if it cannot be read. */
static int setting(const char *family, const char *dev, const char *name)
{
	char path[128], digit;
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "/proc/sys/net/%s/conf/%s/%s", family, dev, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, &digit, 1) == 1 ? digit - '0' : 0;
}

int vips_host_read_arp_ignore_sysctl(const struct vip *v)
{
	int all, own;

	if (v->key.family != DIP_INET)
		return 0;
	all = setting("ipv4", "all", "arp_ignore");
	own = setting("ipv4", v->link.name, "arp_ignore");
	return MAX(all, own);
}

static bool forwards(const struct vip *v)
{
	return v->key.family == DIP_INET ? setting("ipv4", v->link.name, "forwarding")
					 : setting("ipv6", "all", "forwarding");
}

/* Only a node that forwards can have clients behind it, so other nodes get no nftables table. */
static void keep_nft_tables(struct datapath *dp)
{
	struct vips_host_nft_state *is = &dp->host, want = {.known = true};
	bool same;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && forwards(&dp->vips[i]))
			want.pairs[want.n++] =
				(struct gateway_pair){dp->vips[i].own, vip_ip_address(&dp->vips[i])};
	same = is->known && !memcmp(is->pairs, want.pairs, sizeof(want.pairs));
	if (same && (!want.n || gateway_nft_count() == (int)want.n)) {
		*is = want;
		return;
	}
	want.error = gateway_nft_set(want.pairs, want.n);
	if (want.error && want.error != is->error)
		log_warn("cannot write the nftables table " GATEWAY_TABLE ": %s", strerror(-want.error));
	*is = want;
}

struct own_addrs {
	struct datapath *dp;
	uint32_t *at;
	size_t n, size;
};

/* All nodes send from a VIP, which a cloud's agent may have added to an interface. */
static void add_own_addr(void *arg, const struct ipaddr *addr)
{
	struct own_addrs *own = arg;

	if (vips_find_by_address(own->dp, addr))
		return;
	own->at = grow(own->at, &own->size, own->n * sizeof(*own->at), sizeof(*own->at));
	own->at[own->n++] = ipaddr_dip(addr).a4;
}

void vips_host_guard_own_addresses(struct datapath *dp)
{
	struct own_addrs own = {dp};
	bool is_needed = false;
	size_t left_out;

	if (!dp->bpf)
		return;
	for (const struct vip *v = dp->vips; v < dp->vips + DATAPATH_VIPS; v++)
		is_needed |= v->exposed && undo_has_enabled_accept_local(&v->link);
	if (is_needed && !setting("ipv4", "all", "accept_local"))
		dp->postponed |= rtnl_list_addresses(dp->rtnl, DIP_INET, add_own_addr, &own) != 0;
	left_out = dip_own_addrs_set(dip_bpf_get_tables(dp->bpf), own.at, own.n);
	if (left_out && left_out != dp->unguarded_addrs)
		log_warn("this node has too many IPv4 addresses, so other hosts can use %zu of them as their "
			 "source",
			 left_out);
	dp->unguarded_addrs = left_out;
	free(own.at);
}

/* Even a loose reverse path filter drops the packets on an interface without an IPv4 address. */
static bool is_on_anchor(const struct vip *v)
{
	return v->key.family == DIP_INET && !strcmp(v->link.name, UPLINKS_ANCHOR);
}

void vips_host_sync_addresses_and_nftables(struct datapath *dp)
{
	if (dp->state == DATAPATH_LOADING && dp->synced)
		return;
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];
		struct ipaddr addr = vip_ip_address(v);

		/* With arp_ignore, the kernel answers only for addresses of the interface. */
		if (v->exposed && (vips_host_read_arp_ignore_sysctl(v) || is_on_anchor(v) ||
				   (v->key.family == DIP_INET && !strcmp(dp->netd->conf.list_vips, "yes"))))
			rtnl_add_or_del_non_source_address(dp->rtnl, true, &addr, v->link.index);
	}
	keep_nft_tables(dp);
}

static bool is_listener(void *arg, const struct sockdiag_sock *s)
{
	return 1u << s->state & SOCKDIAG_LISTEN;
}

/*
 * No packet would ever end an idle connection, and no node could restore it. Listeners and UDP sockets stay,
 * because they work again if the VIP returns. So do all sockets if an administrator or another program has
 * given this node the same address.
 */
void vips_host_abort_tcp_connections(struct datapath *dp, const struct ipaddr *addr)
{
	int n;

	if (rtnl_find_foreign_address_ifindex(dp->rtnl, addr) > 0)
		return;
	n = sockdiag_destroy_addr(dp->diag, IPPROTO_TCP, addr, 0, is_listener, nullptr);
	if (n < 0)
		log_err("cannot end the connections on the deleted VIP %s: %s", ipaddr_text(addr),
			strerror(-n));
	else if (n)
		log_notice("ended %d connections on the deleted VIP %s", n, ipaddr_text(addr));
}

json_t *vips_host_describe_problem(const struct datapath *dp)
{
	if (!dp->host.error || !dp->host.n)
		return nullptr;
	return json_pack("{ss,ss+,ss}", "severity", "warning", "problem",
			 "containers on this node cannot reach the VIP ports that it serves: nftables: ",
			 strerror(-dp->host.error), "remedy", "load the modules nf_tables and nft_ct");
}
