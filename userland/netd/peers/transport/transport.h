/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Transport-independent connections between nodes. Addresses are strings:
 *   10.77.0.1:7946  [fd77::1]:7946     TCP
 *   tipc:TYPE:INSTANCE                 AF_TIPC, SOCK_STREAM
 *   smc:10.77.0.1:7946                 AF_SMC, for the bulk data of migrations
 *
 * All transports return nonblocking, close-on-exec stream sockets. Authentication is done by secure.h, not
 * here.
 */
#ifndef SSI_TRANSPORT_H
#define SSI_TRANSPORT_H

#include <stddef.h>
#include <stdint.h>

#define TRANSPORT_ADDRESS_MAX  64
#define TRANSPORT_TOLERANCE_MS 500	/* default TIPC link tolerance */
#define TRANSPORT_TIPC_TYPE    0x4e531u /* netd's TIPC service type */
#define TRANSPORT_SMC_PREFIX   "smc:"

struct transport_ops {
	const char *name;
	bool (*takes)(const char *address);
	/* Returns an fd or a negative errno. */
	int (*listen)(const char *address);
	/*
	 * Returns an fd or a negative errno. The connect may be in progress; wait until the fd is writable.
	 */
	int (*connect)(const char *address);
	/* Set the options of an accepted socket and format its peer address for logging. */
	void (*accepted)(int fd, char peer[TRANSPORT_ADDRESS_MAX]);
};

extern const struct transport_ops transport_tcp, transport_tipc, transport_smc;

int transport_listen(const char *address);
int transport_connect(const char *address);
void transport_setup_accepted_socket(const char *listening, int fd, char peer[TRANSPORT_ADDRESS_MAX]);
const char *transport_name_for_address(const char *address);
/* Returns "tcp", "tipc" or "smc-r": the protocol that an established connection to `address` actually uses. */
const char *transport_negotiated_protocol_name(const char *address, int fd);
/* Keep a connection open while its peer reads nothing. A dead peer is then noticed only after minutes. */
void transport_tolerate_stalled_reader(int fd);
/* Close a socket without blocking. Closing an SMC socket waits for its handshake, which can outlast a lease. */
void transport_close(int fd);
/* Make close() wait until all data is sent, where the kernel would otherwise discard it after 2 s (SMC). */
void transport_enable_flush_on_close(int fd);

/* Listen on, or connect to, a TCP address with a socket from `create`, which returns an fd or a negative errno. */
int transport_inet_listen(const char *address, int (*create)(int family));
int transport_inet_connect(const char *address, int (*create)(int family));
/* Load the SMC modules and configure them for RoCE v2. Returns 0 or a negative errno. */
int transport_smc_setup_modules(void);

/* Convert "IP[:PORT]", "[IP6][:PORT]" or a bare IPv6 address to canonical form. Returns 0 or -EINVAL. */
int transport_tcp_normalize_address(const char *text, uint16_t default_port, char out[TRANSPORT_ADDRESS_MAX]);
/*
 * Returns a UDP socket connected to `address`. Its local address is the source address that routing
 * selects.
 */
int transport_open_connected_udp_socket(const char *address);
/* Returns true if the IP in this TCP address belongs to this machine. */
bool transport_address_is_local(const char *address);
/* Returns the TIPC service instance of a node's netd. */
static inline uint32_t transport_tipc_instance_of_raft_id(uint64_t raft_id)
{
	return (uint32_t)(raft_id & 0x7fffffff);
}
void transport_tipc_format_address(uint32_t instance, char out[TRANSPORT_ADDRESS_MAX]);
/* Returns true if the kernel supports TIPC (the module is loaded or loadable). */
bool transport_tipc_is_available(void);

#endif
