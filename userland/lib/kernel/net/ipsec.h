/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Kernel IPsec tunnels to other nodes, using ESP with AES-GCM. Each tunnel has an xfrm interface. Packets
 * sent to it arrive on the peer's interface, and no other packets can. Tunnels outlive the process that
 * creates them.
 */
#ifndef SSI_IPSEC_H
#define SSI_IPSEC_H

#include <net/if.h>
#include <stdint.h>

#define IPSEC_KEY   20	/* AES-128-GCM key plus salt, in bytes */
#define IPSEC_HEADS 100 /* maximum encapsulation overhead, in bytes */

/* Key for one direction of one tunnel. Never share a key, or a nonce would be reused. */
struct ipsec_key {
	uint8_t key[IPSEC_KEY];
	uint32_t spi; /* at least 256 */
};

struct ipsec_tunnel {
	int family;		    /* outer address family: AF_INET or AF_INET6 */
	uint8_t own[16], other[16]; /* IPv4 uses the first four bytes */
	struct ipsec_key out, in;
};

/*
 * Returns the tunnel number, or -errno, for example if the kernel lacks xfrm interfaces. The tunnel passes
 * no traffic until ipsec_up().
 */
int ipsec_open(const struct ipsec_tunnel *t);
int ipsec_up(int number);
void ipsec_close(int number);
/* Removes all tunnels, including those created by other processes. Returns their number. */
int ipsec_close_all(void);
/* Formats the name of the tunnel's interface. */
void ipsec_name(int number, char name[IF_NAMESIZE]);

/*
 * Encrypts the TCP connections between the two addresses that have `port` at either end, in transport mode, and drops
 * all plaintext for the own port. Replaces the port's previous keys. Returns 0 or -errno.
 */
int ipsec_port_open(const struct ipsec_tunnel *t, uint16_t port);
/* A closed socket may still retransmit data, so the outbound policies stay unless `completely` is set. */
void ipsec_port_close(uint16_t port, bool completely);
/* Makes the kernel load ESP and its cipher, so that adding a key does not block. Returns false if IPv4 lacks them. */
bool ipsec_port_prepare(uint16_t port);

#define IPSEC_FLOW_HEADS 37 /* maximum overhead of transport mode, in bytes */

/* The IPv4 datagrams that one node sends to a UDP port of another, as seen by one of the two. */
struct ipsec_flow {
	uint16_t number; /* identifies the other node; from 1 to 32767 */
	bool is_inbound;
	uint32_t from, to; /* network byte order */
	uint16_t port;
};

/* Returns 0 or -errno. */
int ipsec_flow_add_key(const struct ipsec_flow *f, const struct ipsec_key *k);
/* Removes all keys except the one with this SPI. It reads the keys of all flows. */
void ipsec_flow_keep_key(const struct ipsec_flow *f, uint32_t spi);
/* Returns the number of packets that have used a key, or -errno if it is missing. */
int64_t ipsec_flow_count_packets(const struct ipsec_flow *f, uint32_t spi);
/* Encrypts the outgoing datagrams, or drops the incoming plaintext. Returns 0 or -errno. */
int ipsec_flow_require(const struct ipsec_flow *f);
/* Reverts that. Returns true if encryption was required. */
bool ipsec_flow_allow_plaintext(const struct ipsec_flow *f);
/* Sends one encrypted datagram, even if encryption is not required yet. */
void ipsec_flow_probe(const struct ipsec_flow *f);
/* Also covers the flows of other processes. Returns true if there were any. */
bool ipsec_flows_close_all(void);

#endif
