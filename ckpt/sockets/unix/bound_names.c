// SPDX-License-Identifier: GPL-2.0
/* This code also runs inside CRIU. */
#include "ckpt/sockets/unix/bound_names.h"

#include <string.h>

#include "ckpt/sockets/state.h"
#include "ckpt/sockets/state_int.h"

struct search {
	uint32_t inode;
	char *name;
};

static int copy_if_wanted(void *search, const struct socket_state_record *r, const uint8_t *data)
{
	const struct search *s = search;

	if (r->kind == RECORD_UNIX_BOUND && r->socket.inode == s->inode && r->len &&
	    r->len <= STREAMS_NAME_MAX && !data[r->len - 1])
		memcpy(s->name, data, r->len);
	return 0;
}

bool unix_bound_name_read(int images, uint32_t inode, char name[STREAMS_NAME_MAX])
{
	*name = '\0';
	socket_records_read(images, SOCKET_STATE_FILE, copy_if_wanted, &(struct search){inode, name});
	return *name;
}
