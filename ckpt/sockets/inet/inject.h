/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Injects the packets that cause socket errors. No system call sets the pending error of a socket. The
 * packets pass only through the loopback interface. Functions that return int return 0 or -errno.
 */
#ifndef SSI_CKPT_INJECT_H
#define SSI_CKPT_INJECT_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

/* IPv4 addresses are IPv4-mapped. */
struct ip_port_endpoint {
	struct in6_addr addr;
	uint16_t port; /* network byte order */
	uint16_t pad;
};

struct ip_flow_endpoints {
	struct ip_port_endpoint local, remote;
};

struct icmp_error {
	struct in6_addr offender; /* the host that reports the error; unspecified means localhost */
	uint8_t type, code;
	uint16_t pad;
	uint32_t info; /* the MTU, for example */
};

/* Stores the ICMP message for which a socket reports `error`. Returns false if there is none. */
bool icmp_error_from_errno(int error, bool ipv4, struct icmp_error *e);

/* Reports an error about the flow's SYN, or about its datagram that contained `data`. */
int inject_icmp_error_for_syn(const struct ip_flow_endpoints *f, const struct icmp_error *e, uint32_t seq);
int inject_icmp_error_for_datagram(const struct ip_flow_endpoints *f, const struct icmp_error *e,
				   const void *data, size_t len);
/* Sends a segment without data from the remote end. */
int inject_empty_tcp_segment(const struct ip_flow_endpoints *f, uint8_t flags, uint32_t seq, uint32_t ack);

#endif
