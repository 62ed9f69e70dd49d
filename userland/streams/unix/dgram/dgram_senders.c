// SPDX-License-Identifier: GPL-2.0
/* Finds the named UNIX datagram sockets of this node with sock_diag. */
#include "userland/streams/unix/dgram/dgram_senders.h"

#include <stddef.h>
#include <sys/stat.h>

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/streams/names/remote.h"

struct search {
	int (*fn)(void *arg, const struct dgram_sender *s);
	void *arg;
	int found;
};

/* The path may have been removed or replaced, or belong to another mount namespace. */
static bool is_reachable(const struct dgram_sender *s, const struct unix_diag_vfs *file)
{
	const char *path = s->at.sun_path;
	struct stat st;

	return !*path || (*path == '/' && !node_names_has(path) && !path_is_remote(path) &&
			  lstat(path, &st) == 0 && (uint32_t)st.st_ino == file->udiag_vfs_ino);
}

static int take_socket(const struct nlmsghdr *nlh, void *arg)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct dgram_sender s = {.at.sun_family = AF_UNIX, .inode = m->udiag_ino};
	struct unix_diag_vfs file = {0};
	struct search *search = arg;
	const struct nlattr *a;

	if (m->udiag_type != SOCK_DGRAM || search->found >= DGRAM_SENDERS_MAX)
		return MNL_CB_OK;
	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		size_t len = mnl_attr_get_payload_len(a);
		int type = mnl_attr_get_type(a);

		if (type == UNIX_DIAG_NAME && len && len < sizeof(s.at.sun_path)) {
			memcpy(s.at.sun_path, mnl_attr_get_payload(a), len);
			s.len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
		} else if (type == UNIX_DIAG_VFS && len >= sizeof(file)) {
			memcpy(&file, mnl_attr_get_payload(a), sizeof(file));
		} else if (type == UNIX_DIAG_PEER) {
			s.peer = mnl_attr_get_u32(a);
		}
	}
	if (s.len && is_reachable(&s, &file))
		search->found += search->fn(search->arg, &s);
	return MNL_CB_OK;
}

void dgram_senders_each(int (*fn)(void *arg, const struct dgram_sender *s), void *arg)
{
	struct unix_diag_req body = {.udiag_states = ~0U,
				     .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_VFS | UDIAG_SHOW_PEER};
	struct search search = {.fn = fn, .arg = arg};
	struct sock_diag_request request;
	struct nl *nl = nullptr;

	if (nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), take_socket, &search);
	nl_close(nl);
}

struct peer_search {
	const struct streams_name *name;
	uint32_t file, peer;
};

static void compare_sender(void *arg, const struct unix_socket *s)
{
	struct peer_search *wanted = arg;

	if (s->type == SOCK_DGRAM && s->file == wanted->file &&
	    (s->file || s->name_len == wanted->name->len) &&
	    !memcmp(s->name, wanted->name->text, wanted->name->len))
		wanted->peer = s->peer;
}

uint32_t dgram_sender_peer(const struct streams_name *name, uint32_t file)
{
	struct peer_search wanted = {name, file};

	unix_sockets_each(~0U, compare_sender, &wanted);
	return wanted.peer;
}
