// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/listen/backlog.h"

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/util/fnv.h"
#include "userland/streams/unix/endpoint.h"

constexpr size_t CALLERS = 4096;

/* Hashes of a socket's name and a node that has called it. A new one replaces the oldest. */
static uint64_t callers[CALLERS];
static size_t callers_added;

static uint64_t hash_of(const struct streams_name *name, const char *node)
{
	return fnv1a_bytes(fnv1a(FNV1A_START, node), name->text, name->len);
}

static bool has_called(uint64_t hash)
{
	for (size_t i = 0; i < CALLERS && i < callers_added; i++)
		if (callers[i] == hash)
			return true;
	return false;
}

void backlog_note_call(const struct streams_name *name, const char *node)
{
	const uint64_t hash = hash_of(name, node);

	if (!has_called(hash))
		callers[callers_added++ % CALLERS] = hash;
}

struct search {
	const char *node;
	bool has_call, has_closed_client;
};

static void note_client(struct search *s, uint32_t inode)
{
	s->has_closed_client |= !inode;
	for (const struct endpoint *h = nullptr; inode && (h = endpoint_next_with_inode(inode, h));)
		s->has_call |= h->is_callee && !strcmp(h->node, s->node);
}

static int note_clients(const struct nlmsghdr *nlh, void *search)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct unix_diag_msg))
	{
		const uint32_t *inodes = mnl_attr_get_payload(a);

		if (mnl_attr_get_type(a) != UNIX_DIAG_ICONS)
			continue;
		for (size_t i = 0; i < mnl_attr_get_payload_len(a) / sizeof(*inodes); i++)
			note_client(search, inodes[i]);
	}
	return MNL_CB_OK;
}

/* Linux does not identify a client that has closed its socket, nor any client if there are more than about a thousand. */
bool backlog_may_have_call(uint32_t inode, const struct streams_name *name, const char *node)
{
	const struct unix_diag_req body = {.udiag_states = ~0U,
					   .udiag_ino = inode,
					   .udiag_show = UDIAG_SHOW_ICONS,
					   .udiag_cookie = {~0U, ~0U}};
	struct sock_diag_request request;
	struct search s = {node};
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	err = err ?: nl_talk(nl, sock_diag_unix(&request, 0, body), note_clients, &s);
	nl_close(nl);
	return s.has_call || ((err || s.has_closed_client) && has_called(hash_of(name, node)));
}
