/* SPDX-License-Identifier: GPL-2.0 */
/* An IPv4 or IPv6 address, with helpers that handle both families. */
#ifndef SSI_IPADDR_H
#define SSI_IPADDR_H

#include <netinet/in.h>
#include <stdint.h>
#include <string.h>

#include <ssi/dip.h>

struct ipaddr {
	uint8_t family;	  /* DIP_INET, DIP_INET6, or 0 for none */
	uint8_t addr[16]; /* network byte order; IPv4 uses the first four bytes, the rest is zero */
};

bool ipaddr_parse(const char *text, struct ipaddr *out);
/* Returns one of four rotating static buffers. Not thread safe. */
const char *ipaddr_text(const struct ipaddr *a);
/* Returns the network address: the first `prefix` bits of `a`. */
struct ipaddr ipaddr_network(const struct ipaddr *a, unsigned int prefix);
/*
 * Returns true if a host may use the address in a subnet with this prefix length. Excludes loopback,
 * multicast, IPv6 link-local, the network address (subnet-router anycast in IPv6) and the broadcast
 * address.
 */
bool ipaddr_is_host(const struct ipaddr *a, unsigned int prefix);
/* Computes the Ethernet address of an IPv6 multicast group. */
void ipaddr_group_mac(const struct ipaddr *group, uint8_t mac[6]);
/* Returns the IPv6 solicited-node multicast address. */
struct ipaddr ipaddr_solicited(const struct ipaddr *a);

static inline struct ipaddr ipaddr_of(uint8_t family, const void *addr)
{
	struct ipaddr a = {.family = family};

	memcpy(a.addr, addr, family == DIP_INET ? 4 : 16);
	return a;
}

static inline int ipaddr_af(const struct ipaddr *a)
{
	return a->family == DIP_INET6 ? AF_INET6 : AF_INET;
}

/* Returns the address length in bytes. */
static inline unsigned int ipaddr_len(const struct ipaddr *a)
{
	return a->family == DIP_INET6 ? 16 : 4;
}

static inline unsigned int ipaddr_bits(const struct ipaddr *a)
{
	return 8 * ipaddr_len(a);
}

static inline bool ipaddr_equal(const struct ipaddr *a, const struct ipaddr *b)
{
	return !memcmp(a, b, sizeof(*a));
}

/* Returns true for 0.0.0.0 and ::. */
static inline bool ipaddr_any(const struct ipaddr *a)
{
	static const uint8_t any[16] = {0};

	return !memcmp(a->addr, any, sizeof(any));
}

/* Returns true for 127.0.0.0/8 and ::1. */
bool ipaddr_loopback(const struct ipaddr *a);

static inline union dip_addr ipaddr_dip(const struct ipaddr *a)
{
	union dip_addr d;

	memcpy(&d, a->addr, sizeof(d));
	return d;
}

#endif
