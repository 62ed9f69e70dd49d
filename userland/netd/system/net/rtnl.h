/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netd's rtnetlink requests: links, addresses, and the routes, neighbour entries and MAC filters of
 * VIPs. Objects that netd creates carry the protocol number RTNL_PROTO to distinguish them from others. All
 * calls are synchronous and return 0 or -errno. Adding an existing object or removing a missing one
 * succeeds.
 */
#ifndef SSI_RTNL_H
#define SSI_RTNL_H

#include <net/if.h>
#include <stdint.h>

#include "ipaddr.h"

#define RTNL_PROTO 77	/* marks netd's addresses, routes, rules and neighbour entries */
#define RTNL_TABLE 7946 /* routes packets for a VIP to its interface; see vip_rules.h */

struct rtnl;

struct rtnl_link {
	int index;
	char name[IFNAMSIZ];
	uint8_t mac[6];
	bool ethernet, up, loopback, bridge, promisc;
	bool running; /* the link is up and has a carrier */
	char kind[16];
	bool shares; /* macvlan or ipvlan: receives only its own and multicast frames */
	int parent;  /* lower device of a macvlan or ipvlan; 0 if none is in this namespace */
	uint32_t mtu;
};

int rtnl_open(struct rtnl **out);
void rtnl_close(struct rtnl *r);

/* Looks up a link by index, or by name if `index` is 0. Returns -ENODEV if there is none. */
int rtnl_link_get(struct rtnl *r, int index, const char *name, struct rtnl_link *out);
int rtnl_link_set_up(struct rtnl *r, int index);
/* Creates a device. Returns -EOPNOTSUPP if the kernel does not support the link type `kind`. */
int rtnl_link_add(struct rtnl *r, const char *name, const char *kind);
int rtnl_link_del(struct rtnl *r, int index);

/*
 * Finds the interface with an address whose subnet contains `addr`, by longest prefix. A nonzero `index`
 * restricts the search to that interface. Sets *own to the interface's address in that subnet. Returns
 * -ENODEV if there is none. -EINTR means that every dump was interrupted; if own->family is set, the result
 * is valid but a longer prefix may exist.
 */
int rtnl_find_interface_on_subnet_of_addr(struct rtnl *r, int index, const struct ipaddr *addr,
					  int *out_index, uint8_t *out_prefix, struct ipaddr *own);
/* Finds a /32 or /128 address within addr/prefix in the same way. Returns its ifindex, -ENODEV or another -errno. */
int rtnl_find_host_address_in_prefix(struct rtnl *r, int index, const struct ipaddr *addr,
				     unsigned int prefix, struct ipaddr *own);
/* Returns the ifindex on which something other than netd configured `addr`, 0 if there is none, or -errno. */
int rtnl_find_foreign_address_ifindex(struct rtnl *r, const struct ipaddr *addr);
/* Gets the interface's first global address of a family. Returns -ENODEV if it has none. */
int rtnl_get_first_global_address(struct rtnl *r, int index, uint8_t family, struct ipaddr *own);
/* Calls `fn` for each address of a family that netd has not added. After an interrupted dump, it sees some twice. */
typedef void rtnl_address_fn(void *arg, const struct ipaddr *addr);
int rtnl_list_addresses(struct rtnl *r, uint8_t family, rtnl_address_fn *fn, void *arg);
/* Returns 1 if `addr` is the next hop of a route, 0 if not, or -errno. */
int rtnl_address_is_route_gateway(struct rtnl *r, const struct ipaddr *addr);

/* Adds `addr` to interface `index` in such a way that the kernel never selects it as a source. */
int rtnl_add_or_del_non_source_address(struct rtnl *r, bool add, const struct ipaddr *addr, int index);
/* Makes `addr` local: by a local route for IPv4, or as an address of interface `index` for IPv6. */
int rtnl_add_or_del_local_route(struct rtnl *r, bool add, const struct ipaddr *addr, int index);
/* Routes packets for `addr` out of interface `index`, with `own` as the source. */
int rtnl_add_or_del_device_route(struct rtnl *r, bool add, const struct ipaddr *addr, int index,
				 const struct ipaddr *own);
/* Adds a route to a directly connected prefix to table `main`. Other routes to that prefix take precedence. */
int rtnl_add_or_del_prefix_route(struct rtnl *r, bool add, const struct ipaddr *net, uint8_t len, int index);
int rtnl_add_or_del_neighbour(struct rtnl *r, bool add, int index, const struct ipaddr *addr,
			      const uint8_t mac[6]);
/* Calls `fn` for each neighbour on the interface whose MAC the kernel has learned. */
typedef void rtnl_neighbour_fn(void *arg, const struct ipaddr *addr, const uint8_t mac[6]);
int rtnl_list_learned_neighbours(struct rtnl *r, int index, uint8_t family, rtnl_neighbour_fn *fn, void *arg);
/* Adds `mac` to the interface's address filter, or removes it. */
int rtnl_add_or_del_mac_filter(struct rtnl *r, bool add, int index, const uint8_t mac[6]);

/* Sets promiscuous mode. This flag is not reference counted, so the caller must track whether it set it. */
int rtnl_set_promiscuous(struct rtnl *r, bool on, int index);

/* Returns false if the kernel would not deliver such a packet that arrives on interface `index`. */
bool rtnl_route_is_local(struct rtnl *r, const struct ipaddr *from, const struct ipaddr *to, int index);
/* Gets the output interface for packets to `addr`. */
int rtnl_route_get_output_ifindex(struct rtnl *r, const struct ipaddr *addr, int *index);

/*
 * Removes the RTNL_PROTO addresses, routes and neighbour entries for whose address `keep` returns
 * false, or all of them if `keep` is NULL. Returns their number or -errno.
 */
int rtnl_purge_own_objects(struct rtnl *r, bool (*keep)(void *arg, const struct ipaddr *addr), void *arg);
/* Removes the address from all interfaces on which netd has added it. */
int rtnl_purge_own_address(struct rtnl *r, const struct ipaddr *addr);

struct nlmsghdr;
typedef int rtnl_fn(const struct nlmsghdr *nlh, void *arg);
/* Send an arbitrary request or dump; see nl_talk() and nl_dump() in lib/kernel/net/nl.h. */
int rtnl_send_and_receive(struct rtnl *r, struct nlmsghdr *nlh, rtnl_fn *cb, void *arg);
int rtnl_dump(struct rtnl *r, struct nlmsghdr *nlh, void (*again)(void *arg), rtnl_fn *cb, void *arg);

/* What rtnl_watch_read_change_flags() reports. */
#define RTNL_CHANGED  0x01 /* a link, an address, a rule, a route in `main`, or forwarding */
#define RTNL_VANISHED 0x02 /* one of netd's objects was deleted other than through `own` */
#define RTNL_NEW_RULE 0x04 /* other software added a rule */

/*
 * Monitors the kernel's network configuration. The fd becomes readable on a change. rtnl_watch_read_change_flags()
 * returns the flags above, 0 if no messages remain, or -errno.
 */
int rtnl_watch_open(struct rtnl **out);
int rtnl_watch_fd(const struct rtnl *r);
int rtnl_watch_read_change_flags(struct rtnl *r, const struct rtnl *own);

#endif
