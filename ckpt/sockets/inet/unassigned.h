/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A listener or a datagram socket can have an address that its node lacks: it was bound with IP_FREEBIND, or the
 * address has been deleted since, as a VIP may be. The target need not have that address either. The dump lists
 * such addresses, and ckpt/preload/sockets/addresses.c lets CRIU bind them.
 */
#ifndef SSI_CKPT_UNASSIGNED_H
#define SSI_CKPT_UNASSIGNED_H

#include <netinet/in.h>

/* An array of struct in6_addr, with IPv4 mapped. The file is absent if there are none. */
#define UNASSIGNED_FILE "unassigned-addresses"

struct ckpt_fd_list;
struct open_socket;

/* Returns false for a wildcard or loopback address, which every node has. */
bool address_is_node_specific(const struct in6_addr *address);
/* Returns true if the socket can be restored on a node that lacks its address. */
bool socket_is_restorable_without_local_address(const struct open_socket *s);
/* Returns 0 or -errno. */
int socket_nonlocal_addresses_save(const struct ckpt_fd_list *all, const char *dir);

#endif
