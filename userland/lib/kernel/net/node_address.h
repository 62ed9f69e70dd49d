/* SPDX-License-Identifier: GPL-2.0 */
/* Asks the kernel what this node can do with an IP address. IPv4 addresses are mapped. No packet is sent. */
#ifndef SSI_NODE_ADDRESS_H
#define SSI_NODE_ADDRESS_H

#include <netinet/in.h>

/* Parses an IPv4 or IPv6 address. Returns false if the text is neither. */
bool node_address_parse(const char *text, struct in6_addr *address);
/* Returns true if a socket cannot be bound to the address, because no interface has it. */
bool node_lacks_address(const struct in6_addr *address);
/* Returns true if a socket with the address `from` cannot be connected to `to`. */
bool node_lacks_route(const struct in6_addr *from, const struct in6_addr *to);

#endif
