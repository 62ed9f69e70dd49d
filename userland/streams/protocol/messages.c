// SPDX-License-Identifier: GPL-2.0
/* Length-prefixed encoding of messages in a byte stream. */
#include "userland/streams/protocol/messages.h"

#include <endian.h>
#include <stdint.h>
#include <string.h>

void messages_add(struct bytes *to, const void *data, size_t len)
{
	uint32_t head = htobe32((uint32_t)len);

	bytes_add(to, &head, sizeof(head));
	bytes_add(to, data, len);
}

size_t messages_first(const char *data, size_t len)
{
	uint32_t head;

	if (len < sizeof(head))
		return 0;
	memcpy(&head, data, sizeof(head));
	return sizeof(head) + be32toh(head);
}
