// SPDX-License-Identifier: GPL-2.0
/* Lists the localhost ports and socket paths that this node serves; see served.h. */
#include "served.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/un.h>

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/system/vip/source_reserved.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

struct listing {
	json_t *by_inode; /* {inode: [name, whether it is a UNIX datagram socket]} */
	uint16_t ephemeral_low, ephemeral_high;
};

/* This function steals the reference to `name`. If it is NULL, the socket is removed. */
static void put(struct listing *l, uint32_t inode, json_t *name, bool datagrams)
{
	char key[16];

	snprintf(key, sizeof(key), "%u", inode);
	if (name)
		json_object_set_new(l->by_inode, key, json_pack("[ob]", name, datagrams));
	else
		json_object_del(l->by_inode, key);
}

/* A UDP socket with an ephemeral port is a client. */
static void add_port(void *arg, const struct sockdiag_sock *s)
{
	struct listing *l = arg;
	bool udp = s->proto == IPPROTO_UDP;

	if ((ipaddr_any(&s->addr) || ipaddr_loopback(&s->addr)) &&
	    !(udp && s->port >= l->ephemeral_low && s->port <= l->ephemeral_high))
		put(l, s->inode, json_sprintf(SERVED_PORT, s->port, udp ? "/udp" : ""), false);
}

static int add_path(const struct nlmsghdr *nlh, void *listing)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	bool datagrams = m->udiag_type == SOCK_DGRAM;
	char text[sizeof(struct sockaddr_un)] = "";
	const struct nlattr *a;
	const char *path;

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) != UNIX_DIAG_NAME || mnl_attr_get_payload_len(a) >= sizeof(text))
			continue;
		memcpy(text, mnl_attr_get_payload(a), mnl_attr_get_payload_len(a));
		*text = *text ?: '@';
	}
	path = strncmp(text, "/var/run/", 9) ? text : text + 4;
	if ((datagrams ? *path : m->udiag_state == TCP_LISTEN && *path == '/') && !node_names_has(path))
		put(listing, m->udiag_ino, jsonline_string(path, sizeof(text)), datagrams);
	return MNL_CB_OK;
}

static void add_sockets(struct listing *l)
{
	const struct unix_diag_req body = {.udiag_states = ~0U, .udiag_show = UDIAG_SHOW_NAME};
	struct sock_diag_request request;
	struct sockdiag *d;
	struct nl *nl;

	if (sockdiag_open(&d) == 0) {
		sockdiag_dump(d, IPPROTO_TCP, SOCKDIAG_LISTEN, add_port, l);
		sockdiag_dump(d, IPPROTO_UDP, 1 << TCP_CLOSE, add_port, l);
		sockdiag_close(d);
	}
	if (nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0) {
		nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), add_path, l);
		nl_close(nl);
	}
}

static void remove_socket(void *listing, int pid, uint32_t inode)
{
	put(listing, inode, nullptr, false);
}

/* A socket that ssi-streams keeps for a visitor that has left leads to the same server as on its home node. */
static void remove_kept(struct listing *l)
{
	FILE *f = fopen(STREAMS_KEPT, "re");
	uint32_t inode;

	while (f && fread(&inode, sizeof(inode), 1, f) == 1)
		put(l, inode, nullptr, false);
	if (f)
		fclose(f);
}

static void remove_guests(struct netd *n, const char *home, struct listing *l)
{
	char app[APP_NAME_MAX], cgroup[PATH_MAX];
	const struct kddm_object *obj;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node != member_own_node_number(n->member) || strcmp(app_home_node(n, &v), home) ||
		    !json_object_size(l->by_inode))
			continue;
		tables_key_to_app_name(obj, app);
		app_cgroup_path(app, cgroup);
		sockdiag_holders(cgroup, remove_socket, l);
	}
}

static void add_names(struct netd *n, const char *home, const char *target, struct localhost_reply *reply)
{
	struct listing l = {.by_inode = json_object()};
	json_t *names = json_object(), *datagrams = json_object(), *entry;
	const char *inode;

	source_range(&l.ephemeral_low, &l.ephemeral_high);
	add_sockets(&l);
	remove_kept(&l);
	if (strcmp(home, member_own_node_name(n->member)))
		remove_guests(n, home, &l);
	if (target && strcmp(target, member_own_node_name(n->member)))
		remove_guests(n, target, &l);
	json_object_foreach(l.by_inode, inode, entry)
	{
		json_object_set_new(json_is_true(json_array_get(entry, 1)) ? datagrams : names,
				    json_string_value(json_array_get(entry, 0)), json_true());
	}
	json_decref(l.by_inode);
	reply->names = names;
	reply->datagrams = datagrams;
}

static void peer_localhost(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct localhost_request args = DECODE(localhost_request, request);
	struct netd *n = arg;
	struct localhost_reply reply = {.mode = streams_mode_names[node_localhost_mode(n)]};

	if (args.home && n->member)
		add_names(n, args.home, args.target, &reply);
	peer_call_send_reply(call, ENCODE_NEW(localhost_reply, reply));
}

bool localhost_reply_has_relay_enabled(json_t *answer)
{
	int mode = streams_mode_named(DECODE(localhost_reply, answer).mode);

	return mode >= 0 && mode != STREAMS_STAY;
}

int localhost_query_handler_register(struct netd *n)
{
	return peer_register_call_handler(n->peers, SERVED_REQUEST, peer_localhost, n);
}
