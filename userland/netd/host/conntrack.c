// SPDX-License-Identifier: GPL-2.0
/*
 * Dumps conntrack entries with a kernel-side address filter and deletes them one by one. Does nothing if
 * conntrack is unused.
 */
#include "conntrack.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <stdio.h>
#include <stdlib.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/kernel/net/nl.h"

#define IN_USE "/proc/sys/net/netfilter/nf_conntrack_count"

/* Values for CTA_FILTER_*_FLAGS, which the kernel's UAPI headers do not export. */
#define FILTER_IP_SRC 0x01
#define FILTER_IP_DST 0x02

struct forgetting {
	bool theirs; /* true: the VIP initiated the connection; false: it accepted it */
	bool (*forget)(void *arg, uint8_t proto, uint16_t port);
	void *arg;
	char *found; /* concatenated CTA_TUPLE_ORIG attributes */
	size_t len, size;
};

static struct nlmsghdr *begin(char *buf, uint8_t family, uint16_t type)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct nfgenmsg *nfg = mnl_nlmsg_put_extra_header(nlh, sizeof(*nfg));

	nlh->nlmsg_type = (NFNL_SUBSYS_CTNETLINK << 8) | type;
	nfg->nfgen_family = family;
	return nlh;
}

static const struct nlattr *nested(const struct nlattr *nest, int type)
{
	const struct nlattr *a;

	mnl_attr_for_each_nested(a, nest) if (mnl_attr_get_type(a) == type) return a;
	return NULL;
}

static void collect_tuple(struct forgetting *f, const struct nlattr *orig)
{
	const struct nlattr *proto = nested(orig, CTA_TUPLE_PROTO), *num, *port;
	size_t len = MNL_ALIGN(orig->nla_len);

	num = proto ? nested(proto, CTA_PROTO_NUM) : NULL;
	port = proto ? nested(proto, f->theirs ? CTA_PROTO_SRC_PORT : CTA_PROTO_DST_PORT) : NULL;
	if (!num || !port || !f->forget(f->arg, mnl_attr_get_u8(num), ntohs(mnl_attr_get_u16(port))))
		return;
	f->found = grow(f->found, &f->size, f->len, len);
	memset(f->found + f->len, 0, len);
	memcpy(f->found + f->len, orig, orig->nla_len);
	f->len += len;
}

static int dump_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct nlattr *a, *orig = NULL;
	uint32_t status = 0;

	mnl_attr_for_each(a, nlh, sizeof(struct nfgenmsg))
	{
		if (mnl_attr_get_type(a) == CTA_TUPLE_ORIG)
			orig = a;
		else if (mnl_attr_get_type(a) == CTA_STATUS)
			status = ntohl(mnl_attr_get_u32(a));
	}
	/* A masqueraded client behind this node needs its entry, which has seen all of its packets. */
	if (orig && (((struct forgetting *)arg)->theirs || !(status & IPS_SRC_NAT)))
		collect_tuple(arg, orig);
	return MNL_CB_OK;
}

static int dump(struct nl *nl, const struct ipaddr *vip, struct forgetting *f)
{
	bool six = vip->family == DIP_INET6;
	uint16_t attr = f->theirs ? (six ? CTA_IP_V6_SRC : CTA_IP_V4_SRC)
				  : (six ? CTA_IP_V6_DST : CTA_IP_V4_DST);
	char buf[512] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = begin(buf, (uint8_t)ipaddr_af(vip), IPCTNL_MSG_CT_GET);
	struct nlattr *tuple = mnl_attr_nest_start(nlh, CTA_TUPLE_ORIG), *ip;

	ip = mnl_attr_nest_start(nlh, CTA_TUPLE_IP);
	mnl_attr_put(nlh, attr, ipaddr_len(vip), vip->addr);
	mnl_attr_nest_end(nlh, ip);
	mnl_attr_nest_end(nlh, tuple);
	tuple = mnl_attr_nest_start(nlh, CTA_FILTER);
	mnl_attr_put_u32(nlh, CTA_FILTER_ORIG_FLAGS, f->theirs ? FILTER_IP_SRC : FILTER_IP_DST);
	mnl_attr_nest_end(nlh, tuple);
	return nl_dump(nl, nlh, NULL, dump_cb, f);
}

static int forget_found(struct nl *nl, const struct ipaddr *vip, const struct forgetting *f)
{
	int n = 0;

	for (size_t at = 0; at < f->len;) {
		const struct nlattr *orig = (const void *)(f->found + at);
		char buf[1024] __attribute__((aligned(8)));
		struct nlmsghdr *nlh = begin(buf, (uint8_t)ipaddr_af(vip), IPCTNL_MSG_CT_DELETE);

		if (orig->nla_len < sizeof(buf) / 2) {
			memcpy(mnl_nlmsg_get_payload_tail(nlh), orig, MNL_ALIGN(orig->nla_len));
			nlh->nlmsg_len += MNL_ALIGN(orig->nla_len);
			n += !nl_talk(nl, nlh, NULL, NULL);
		}
		at += MNL_ALIGN(orig->nla_len);
	}
	return n;
}

/*
 * Even dumping an empty table takes milliseconds. If the file is missing, conntrack is not loaded, and a
 * request would load it.
 */
static bool any_tracked(void)
{
	return value_read("", 0, IN_USE) > 0;
}

int conntrack_forget(const struct ipaddr *vip, bool (*forget)(void *arg, uint8_t proto, uint16_t port),
		     void *arg)
{
	struct forgetting f = {.forget = forget, .arg = arg};
	struct nl *nl;
	int err, n = 0;

	if (!any_tracked())
		return 0;
	err = nl_open(NETLINK_NETFILTER, 0, 0, &nl);
	if (err)
		return err;
	for (int i = 0; i < 2 && !err; i++) {
		f.theirs = i;
		err = dump(nl, vip, &f);
	}
	if (!err)
		n = forget_found(nl, vip, &f);
	nl_close(nl);
	free(f.found);
	return err ?: n;
}
