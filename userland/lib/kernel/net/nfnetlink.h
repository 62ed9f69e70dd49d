/* SPDX-License-Identifier: GPL-2.0 */
/* Reads the messages of nftables and ctnetlink. An attribute that is missing is NULL, and may be passed on. */
#ifndef SSI_NFNETLINK_H
#define SSI_NFNETLINK_H

#include <arpa/inet.h>
#include <linux/netfilter/nfnetlink.h>

#include "nl.h"

static inline const struct nlattr *nf_nested(const struct nlattr *nest, int type)
{
	const struct nlattr *a;

	if (nest)
		mnl_attr_for_each_nested(a, nest) if (mnl_attr_get_type(a) == type) return a;
	return nullptr;
}

static inline const struct nlattr *nf_attribute(const struct nlmsghdr *nlh, int type)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct nfgenmsg)) if (mnl_attr_get_type(a) == type) return a;
	return nullptr;
}

static inline const char *nf_text(const struct nlattr *a)
{
	return a ? mnl_attr_get_str(a) : "";
}

static inline uint32_t nf_number(const struct nlattr *a)
{
	return a ? ntohl(mnl_attr_get_u32(a)) : UINT32_MAX;
}

static inline uint8_t nf_family(const struct nlmsghdr *nlh)
{
	return ((const struct nfgenmsg *)mnl_nlmsg_get_payload(nlh))->nfgen_family;
}

/* Dumps all objects of a subsystem's message type, as nl_dump() does. */
static inline int nf_dump(struct nl *nl, uint8_t subsystem, uint8_t type, void (*again)(void *arg),
			  mnl_cb_t cb, void *arg)
{
	alignas(8) char buf[MNL_NLMSG_HDRLEN + sizeof(struct nfgenmsg)];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);

	mnl_nlmsg_put_extra_header(nlh, sizeof(struct nfgenmsg));
	nlh->nlmsg_type = subsystem << 8 | type;
	return nl_dump(nl, nlh, again, cb, arg);
}

#endif
