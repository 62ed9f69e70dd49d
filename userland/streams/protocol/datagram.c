// SPDX-License-Identifier: GPL-2.0
/* Parses UDP and ICMP packets. The input may come from another node, so everything is validated. */
#include "userland/streams/protocol/datagram.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/ip_icmp.h>
#include <netinet/udp.h>
#include <string.h>

/* The common header of ICMP and ICMPv6 errors. The start of the offending packet follows it. */
struct error {
	uint8_t type, code;
	uint16_t sum;
	uint32_t none;
};

static const struct error unreachable[] = {{.type = ICMP6_DST_UNREACH, .code = ICMP6_DST_UNREACH_NOPORT},
					   {.type = ICMP_UNREACH, .code = ICMP_UNREACH_PORT}};

static const uint8_t protocols[] = {IPPROTO_ICMPV6, IPPROTO_ICMP};

/* Return the length of an IP header, or 0 if it is truncated. */
static size_t ip_length(const char *at, size_t len, bool four)
{
	size_t n = four ? (*at & 15) * 4U : sizeof(struct ip6_hdr);

	return len < n ? 0 : n;
}

/* The addresses come from the ICMP packet itself, and the ports from the quoted datagram. */
static int read_refusal(const char *data, size_t len, struct datagram *out)
{
	bool four = true;
	size_t at = packet_transport_offset(data, len, IPPROTO_ICMP, &out->pair), ip;
	struct error e;

	if (!at) {
		four = false;
		at = packet_transport_offset(data, len, IPPROTO_ICMPV6, &out->pair);
	}
	if (!at || len <= at + sizeof(e))
		return -EPROTO;
	memcpy(&e, data + at, sizeof(e));
	at += sizeof(e);
	ip = ip_length(data + at, len - at, four);
	if (e.type != unreachable[four].type || e.code != unreachable[four].code || !ip ||
	    len < at + ip + 2 * sizeof(uint16_t))
		return -EPROTO;
	memcpy(&out->pair.to.port, data + at + ip, sizeof(uint16_t));
	memcpy(&out->pair.from.port, data + at + ip + sizeof(uint16_t), sizeof(uint16_t));
	out->refusal = true;
	return 0;
}

int datagram_read(const char *data, size_t len, struct datagram *out)
{
	struct udphdr udp;
	size_t at;

	*out = (struct datagram){0};
	at = packet_transport_offset(data, len, IPPROTO_UDP, &out->pair);
	if (!at)
		return read_refusal(data, len, out);
	if (len < at + sizeof(udp))
		return -EPROTO;
	memcpy(&udp, data + at, sizeof(udp));
	memcpy(&out->word, data + DATAGRAM_WORD, sizeof(out->word));
	out->pair.from.port = udp.uh_sport;
	out->pair.to.port = udp.uh_dport;
	return 0;
}

size_t datagram_refuse(const char *data, size_t len, char out[DATAGRAM_REFUSAL])
{
	struct loopback_pair p = {0}, back;
	size_t quoted = packet_transport_offset(data, len, IPPROTO_UDP, &p) + sizeof(struct udphdr) -
			PACKET_IP,
	       at;
	bool four = packet_is_v4(&p);

	back = (struct loopback_pair){.from = p.to, .to = p.from};
	at = packet_write_head(&back, protocols[four], sizeof(struct error) + quoted,
			       offsetof(struct error, sum), out);
	memcpy(out + at, &unreachable[four], sizeof(struct error));
	at += sizeof(struct error);
	memcpy(out + at, data + PACKET_IP, quoted);
	return at + quoted;
}

/* ---- probes ---- */

#define PROBE_PROTOCOL 253 /* reserved for experiments; a probe never reaches a kernel */

struct probe_payload {
	uint16_t port;
	uint8_t kind, unused;
};

int datagram_read_probe(const char *data, size_t len, struct datagram_probe *out)
{
	struct loopback_pair pair = {};
	size_t at = packet_transport_offset(data, len, PROBE_PROTOCOL, &pair);
	struct probe_payload payload;

	if (!at || len != at + sizeof(payload))
		return -EPROTO;
	memcpy(&payload, data + at, sizeof(payload));
	pair.to.port = payload.port;
	if (payload.kind > PROBE_LEFT || !loopback_is_localhost(&pair.to))
		return -EPROTO;
	*out = (struct datagram_probe){payload.kind, pair.to};
	return 0;
}

size_t datagram_write_probe(const struct datagram_probe *probe, char out[PACKET_SHORT])
{
	const struct probe_payload payload = {probe->at.port, (uint8_t)probe->kind};
	const struct loopback_pair pair = {probe->at, probe->at};
	size_t at = packet_write_head(&pair, PROBE_PROTOCOL, sizeof(payload), 0, out);

	memcpy(out + at, &payload, sizeof(payload));
	return at + sizeof(payload);
}
