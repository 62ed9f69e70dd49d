/* SPDX-License-Identifier: GPL-2.0 */
/* Internal helpers of the rtnl.h implementation. */
#ifndef SSI_RTNL_INT_H
#define SSI_RTNL_INT_H

#include <arpa/inet.h>
#include <linux/rtnetlink.h>

#include "rtnl.h"
#include "userland/lib/kernel/net/nl.h"

struct rtnl {
	struct nl *nl;
};

/*
 * Starts a message in `buf`, which must also have space for the attributes. Send it with nl_talk() or
 * nl_dump().
 */
struct nlmsghdr *rtnl_new_request(char *buf, uint16_t type, uint16_t flags);
/* Sends an add or delete request. It is not an error if the object is already in the requested state. */
int rtnl_send_add_or_del_request(struct rtnl *r, struct nlmsghdr *nlh, bool add);
/* Parses an RTM_NEWLINK message into a zeroed struct rtnl_link. It is a callback for nl_talk(). */
int rtnl_link_parse(const struct nlmsghdr *nlh, void *link);
/* Lists up to `max` interfaces that have the same subnet around `addr` as interface `index`. Returns their number. */
size_t rtnl_list_other_interfaces_on_subnet(struct rtnl *r, int index, const struct ipaddr *addr, int *out,
					    size_t max);

static inline void rtnl_put_addr_attr(struct nlmsghdr *nlh, uint16_t type, const struct ipaddr *addr)
{
	mnl_attr_put(nlh, type, ipaddr_len(addr), addr->addr);
}

/*
 * Reads an address attribute. Returns false, leaving *out unchanged, if its length does not match the
 * family (AF_*).
 */
static inline bool rtnl_parse_addr_attr(const struct nlattr *a, int af, struct ipaddr *out)
{
	uint8_t family = af == AF_INET6 ? DIP_INET6 : DIP_INET;

	if ((af != AF_INET && af != AF_INET6) || mnl_attr_get_payload_len(a) != (af == AF_INET6 ? 16 : 4))
		return false;
	*out = ipaddr_of(family, mnl_attr_get_payload(a));
	return true;
}

#endif
