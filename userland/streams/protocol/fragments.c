// SPDX-License-Identifier: GPL-2.0
/* See fragments.h. A raw socket can send any packet, so everything is validated. */
#include "userland/streams/protocol/fragments.h"

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/checksum.h"
#include "userland/lib/util/cleanup.h"

struct datagram_name {
	struct loopback_pair addresses;
	uint32_t id;
};

struct fragment {
	struct datagram_name of;
	size_t head;   /* the length of the headers that the datagram keeps */
	size_t data;   /* the position of the payload in the packet */
	size_t offset; /* its position in the datagram's payload */
	bool has_more;
};

struct partial_datagram {
	struct datagram_name name;
	size_t head, len;
	char data[PACKET_MAX];
};

static bool read_v4(const char *data, size_t len, struct fragment *f)
{
	struct iphdr ip;

	f->head = f->data = packet_transport_offset(data, len, IPPROTO_UDP, &f->of.addresses);
	if (!f->head || f->head > len || !packet_is_v4(&f->of.addresses))
		return false;
	memcpy(&ip, data + PACKET_IP, sizeof(ip));
	f->of.id = ip.id;
	f->offset = (ntohs(ip.frag_off) & IP_OFFMASK) * 8U;
	f->has_more = ntohs(ip.frag_off) & IP_MF;
	return f->offset || f->has_more;
}

static bool read_v6(const char *data, size_t len, struct fragment *f)
{
	struct ip6_frag head;

	f->head = packet_transport_offset(data, len, IPPROTO_FRAGMENT, &f->of.addresses);
	f->data = f->head + sizeof(head);
	if (!f->head || f->data > len || packet_is_v4(&f->of.addresses))
		return false;
	memcpy(&head, data + f->head, sizeof(head));
	f->of.id = head.ip6f_ident;
	f->offset = ntohs(head.ip6f_offlg & IP6F_OFF_MASK);
	f->has_more = head.ip6f_offlg & IP6F_MORE_FRAG;
	return head.ip6f_nxt == IPPROTO_UDP;
}

/* Return NULL if the fragment does not continue a datagram. */
static struct partial_datagram **find(struct fragments *all, const struct fragment *f)
{
	for (struct partial_datagram **p = all->partial; p < all->partial + FRAGMENTS_DATAGRAMS; p++)
		if (*p && !memcmp(&(*p)->name, &f->of, sizeof(f->of)) && (*p)->len - (*p)->head == f->offset)
			return p;
	return nullptr;
}

static struct partial_datagram **begin(struct fragments *all, const struct fragment *f, const char *data)
{
	struct partial_datagram **p = all->partial;

	while (p < all->partial + FRAGMENTS_DATAGRAMS && *p)
		p++;
	if (p == all->partial + FRAGMENTS_DATAGRAMS)
		p = &all->partial[all->oldest++ % FRAGMENTS_DATAGRAMS];
	*p = *p ?: must(malloc(sizeof(**p)));
	(*p)->name = f->of;
	(*p)->head = (*p)->len = f->head;
	memcpy((*p)->data, data, f->head);
	return p;
}

/* Return the length of the packet, or 0 if it is too long. The first fragment has the UDP checksum of the whole datagram. */
static size_t finish(const struct partial_datagram *p, char *out)
{
	struct ip6_hdr v6;
	struct iphdr v4;

	memcpy(out, p->data, p->len);
	if (!packet_is_v4(&p->name.addresses)) {
		memcpy(&v6, out + PACKET_IP, sizeof(v6));
		v6.ip6_nxt = IPPROTO_UDP;
		v6.ip6_plen = htons((uint16_t)(p->len - p->head));
		memcpy(out + PACKET_IP, &v6, sizeof(v6));
		return p->len;
	}
	memcpy(&v4, out + PACKET_IP, sizeof(v4));
	v4.tot_len = htons((uint16_t)(p->len - PACKET_IP));
	v4.frag_off = v4.check = 0;
	memcpy(out + PACKET_IP, &v4, sizeof(v4));
	v4.check = checksum_end(0, out + PACKET_IP, p->head - PACKET_IP);
	memcpy(out + PACKET_IP, &v4, sizeof(v4));
	return p->len - PACKET_IP <= IP_MAXPACKET ? p->len : 0;
}

size_t fragments_join(struct fragments *all, char *data, size_t len)
{
	struct partial_datagram **p;
	struct fragment f = {};

	if (!read_v4(data, len, &f) && !read_v6(data, len, &f))
		return len;
	p = f.offset ? find(all, &f) : begin(all, &f, data);
	if (!p || (*p)->len + len - f.data > PACKET_MAX)
		return 0;
	memcpy((*p)->data + (*p)->len, data + f.data, len - f.data);
	(*p)->len += len - f.data;
	if (f.has_more)
		return 0;
	len = finish(*p, data);
	free(take_ptr(*p));
	return len;
}

void fragments_free(struct fragments *all)
{
	for (size_t i = 0; i < FRAGMENTS_DATAGRAMS; i++)
		free(take_ptr(all->partial[i]));
}
