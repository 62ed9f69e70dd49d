// SPDX-License-Identifier: GPL-2.0
/* Finds this node's server for a localhost port or socket path; see served.h. */
#include "served.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/streams/homes.h"
#include "userland/netd/streams/socket_names.h"
#include "userland/netd/system/net/sockdiag.h"

struct search {
	struct netd *netd;
	const struct localhost_request *wanted;
	struct ipaddr address; /* without a family, 127.0.0.1 and ::1 both match */
	bool per_node;
	bool found;
	char app[APP_NAME_MAX];
};

/* ---- ports ---- */

static bool accepts(const struct sockdiag_sock *sock, const struct ipaddr *to)
{
	if (!ipaddr_any(&sock->addr))
		return ipaddr_equal(&sock->addr, to);
	return sock->addr.family == to->family || (sock->addr.family == DIP_INET6 && !sock->only6);
}

/* The rules are those of the BPF program. `app` is "" for any other program. */
static bool is_visible(const struct search *s, const struct sockdiag_sock *sock, const char *app)
{
	struct netd *n = s->netd;
	const char *self = member_own_node_name(n->member), *home = self;
	struct app_record v;

	if (node_localhost_mode(n) == STREAMS_STAY)
		return true;
	if (tables_read_app_record(&n->sets, app, &v, nullptr))
		home = app_home_node(n, &v);
	return !strcmp(home, s->wanted->home) || (s->per_node && !strcmp(home, self)) ||
	       (!s->wanted->udp && ipaddr_any(&sock->addr) && !strcmp(s->wanted->home, self) &&
		!claims_read_listen_list(app, &(struct listen_list){}));
}

static void examine_port(void *arg, const struct sockdiag_sock *sock)
{
	struct search *s = arg;
	char app[APP_NAME_MAX] = "";

	if (s->found || sock->port != s->wanted->port ||
	    !(s->address.family
		      ? accepts(sock, &s->address)
		      : accepts(sock, &localhost_addresses[0]) || accepts(sock, &localhost_addresses[1])))
		return;
	claims_find_app_of_cgroup(sock->cgroup, app);
	s->found = is_visible(s, sock, app);
	if (s->found)
		memcpy(s->app, app, sizeof(app));
}

static void find_port(struct search *s)
{
	struct sockdiag *d;

	if ((s->wanted->address && !ipaddr_parse(s->wanted->address, &s->address)) || sockdiag_open(&d) < 0)
		return;
	if (s->wanted->udp)
		sockdiag_dump(d, IPPROTO_UDP, 1 << TCP_CLOSE, examine_port, s);
	else
		sockdiag_dump(d, IPPROTO_TCP, SOCKDIAG_LISTEN, examine_port, s);
	sockdiag_close(d);
}

/* ---- paths ---- */

static int examine_path(const struct nlmsghdr *nlh, void *arg)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	char path[sizeof(struct sockaddr_un)] = "";
	struct search *s = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) == UNIX_DIAG_NAME && mnl_attr_get_payload_len(a) < sizeof(path))
			memcpy(path, mnl_attr_get_payload(a), mnl_attr_get_payload_len(a));
	}
	if (!*path && path[1])
		*path = '@';
	s->found |= (m->udiag_type == SOCK_DGRAM || m->udiag_state == TCP_LISTEN) &&
		    !strcmp(without_var(path), without_var(s->wanted->path));
	return MNL_CB_OK;
}

/* A proxy socket has its server's name too, but its file is in an application's mount namespace. */
static void find_path(struct search *s)
{
	const struct unix_diag_req body = {.udiag_states = ~0U, .udiag_show = UDIAG_SHOW_NAME};
	struct sock_diag_request request;
	const char *path = s->wanted->path;
	struct statx st;
	struct nl *nl;

	s->found = *path == '/' && statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &st) == 0 &&
		   S_ISFIFO(st.stx_mode);
	if (s->found || nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) < 0)
		return;
	nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), examine_path, s);
	nl_close(nl);
	s->found = s->found && (*path == '@' || unix_path_taken(path));
}

/* ---- the request ---- */

static bool is_per_node(struct netd *n, const struct localhost_request *wanted)
{
	const struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), wanted->app);
	const char *list =
		k ? field_string(json_object_get(supervisor_get_status_json(k), "settings"), PER_NODE_OPTION)
		  : nullptr;

	if (wanted->path)
		return node_names_has(without_var(wanted->path)) || per_node_has_path(list, wanted->path);
	return per_node_has_port(list, (uint16_t)wanted->port, wanted->udp);
}

static void peer_localhost(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct localhost_request wanted = DECODE(localhost_request, request);
	struct netd *n = arg;
	struct localhost_reply reply = {.mode = streams_mode_names[node_localhost_mode(n)]};
	struct search s = {n, &wanted};

	if (wanted.home && (wanted.port || wanted.path) && n->member && n->apps) {
		s.per_node = reply.per_node = wanted.app && is_per_node(n, &wanted);
		(wanted.path ? find_path : find_port)(&s);
		reply.listens = s.found ? MAYBE_TRUE : MAYBE_FALSE;
		reply.app = s.app;
		if (wanted.path && !s.per_node)
			reply.server = socket_names_server(wanted.home, without_var(wanted.path));
	}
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
