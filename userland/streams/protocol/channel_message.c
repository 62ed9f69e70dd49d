// SPDX-License-Identifier: GPL-2.0
/* See channel_message.h. The input comes from another node, so everything is validated. */
#include "userland/streams/protocol/channel_message.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>

#define MESSAGE_PROTOCOL 254 /* reserved for experiments; a message never reaches a kernel */

struct header {
	__be32 id;
	__be16 port, slot, number;
	uint8_t kind, unused;
};

int channel_message_read(const char *data, size_t len, struct channel_message *out)
{
	struct loopback_pair pair = {};
	size_t at = packet_transport_offset(data, len, MESSAGE_PROTOCOL, &pair);
	struct header h;

	if (!at || len < at + sizeof(h) || len > at + sizeof(h) + CHANNEL_COPY_MAX)
		return -EPROTO;
	memcpy(&h, data + at, sizeof(h));
	at += sizeof(h);
	pair.to.port = h.port;
	if (h.kind > CHANNEL_STOP || ntohs(h.slot) >= LOOPBACK_CHANNELS)
		return -EPROTO;
	*out = (struct channel_message){.kind = h.kind,
					.at = pair.to,
					.id = ntohl(h.id),
					.slot = ntohs(h.slot),
					.number = ntohs(h.number),
					.copy = data + at,
					.copy_len = len - at};
	return 0;
}

size_t channel_message_write(const struct channel_message *m, char out[CHANNEL_MESSAGE_MAX])
{
	const struct header h = {htonl(m->id), m->at.port, htons(m->slot), htons(m->number),
				 (uint8_t)m->kind};
	const struct loopback_pair pair = {m->at, m->at};
	const size_t at = packet_write_head(&pair, MESSAGE_PROTOCOL, sizeof(h) + m->copy_len, 0, out);

	memcpy(out + at, &h, sizeof(h));
	if (m->copy_len)
		memcpy(out + at + sizeof(h), m->copy, m->copy_len);
	return at + sizeof(h) + m->copy_len;
}
