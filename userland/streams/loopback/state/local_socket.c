// SPDX-License-Identifier: GPL-2.0
/* Single and batched sock_diag queries. */
#include "userland/streams/loopback/state/local_socket.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/kernel/net/nl.h"
#include "userland/lib/kernel/net/sock_diag.h"

#define LOOPBACK	1   /* ifindex of lo in every network namespace */
#define BATCH_SIZE	64  /* queries per batch; the replies must fit in the socket buffer */
#define ANSWER_MAX	256 /* only the start of a reply is needed */
#define KEEPALIVE_TIMER 2   /* see sock_diag(7) */
#define TIME_WAIT_TIMER 3

static struct nl *nl;

/* If there is no such connection, the kernel returns the listener instead. */
static int state_of(const struct inet_diag_msg *m)
{
	return m->idiag_state == TCP_LISTEN ? 0 : m->idiag_state;
}

static int found(const struct nlmsghdr *nlh, void *arg)
{
	*(struct inet_diag_msg *)arg = *(const struct inet_diag_msg *)mnl_nlmsg_get_payload(nlh);
	return MNL_CB_OK;
}

static void put_end(const struct loopback_end *e, bool four, __be32 addr[4], __be16 *port)
{
	memcpy(addr, e->addr + (four ? 12 : 0), four ? 4 : 16);
	*port = e->port;
}

/* `to` must have space for one request. */
static struct nlmsghdr *put_request(void *to, uint8_t protocol, const struct loopback_pair *p)
{
	bool four = IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)p->from.addr);
	struct inet_diag_req_v2 body = {0};

	body.sdiag_family = four ? AF_INET : AF_INET6;
	body.sdiag_protocol = protocol;
	body.idiag_states = ~0U;
	body.id.idiag_if = LOOPBACK; /* also find sockets that are bound to lo */
	put_end(&p->from, four, body.id.idiag_src, &body.id.idiag_sport);
	put_end(&p->to, four, body.id.idiag_dst, &body.id.idiag_dport);
	body.id.idiag_cookie[0] = body.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
	return sock_diag_inet(to, 0, body);
}

#define REQUEST_SIZE (MNL_NLMSG_HDRLEN + sizeof(struct inet_diag_req_v2))

static int query(const struct loopback_pair *p, struct inet_diag_msg *out)
{
	char buf[REQUEST_SIZE] __attribute__((aligned(8)));
	int err = nl ? 0 : nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	return err ?: nl_talk(nl, put_request(buf, IPPROTO_TCP, p), found, out);
}

/* The result is zero if there is no such socket. */
static struct inet_diag_msg describe(const struct loopback_pair *p)
{
	struct inet_diag_msg m = {};

	query(p, &m);
	return m;
}

int local_socket(const struct loopback_pair *p)
{
	struct inet_diag_msg m = {};
	int err = query(p, &m);

	return err < 0 && err != -ENOENT ? err : state_of(&m);
}

bool local_socket_is_time_wait(const struct loopback_pair *p)
{
	return describe(p).idiag_timer == TIME_WAIT_TIMER;
}

bool local_socket_is_idle_after_fin(const struct loopback_pair *p)
{
	const struct inet_diag_msg m = describe(p);

	return m.idiag_state == TCP_CLOSE_WAIT && !m.idiag_wqueue &&
	       !(m.idiag_timer == KEEPALIVE_TIMER && m.idiag_retrans);
}

bool local_socket_awaits_last_ack(const struct loopback_pair *p)
{
	const struct inet_diag_msg m = describe(p);

	return m.idiag_state == TCP_LAST_ACK && m.idiag_wqueue == 1;
}

bool local_listener(const struct loopback_end *at)
{
	struct loopback_pair p = {.from = *at, .to = *at};

	p.to.port = 0; /* no connection has this port */
	return describe(&p).idiag_state;
}

void local_socket_destroy(const struct loopback_pair *p)
{
	char buf[REQUEST_SIZE] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = put_request(buf, IPPROTO_TCP, p);

	nlh->nlmsg_type = SOCK_DESTROY;
	if (nl || nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		nl_talk(nl, nlh, nullptr, nullptr);
}

static uint64_t cgroup_of(const struct nlmsghdr *nlh)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct inet_diag_msg))
	{
		if (mnl_attr_get_type(a) == INET_DIAG_CGROUP_ID)
			return mnl_attr_get_u64(a);
	}
	return 0;
}

/* ---- UDP sockets ---- */

static int found_cgroup(const struct nlmsghdr *nlh, void *cgroup)
{
	*(uint64_t *)cgroup = cgroup_of(nlh);
	return MNL_CB_OK;
}

/* For UDP, the kernel takes the request's destination as the socket's own address. */
uint64_t local_udp_receiver(const struct loopback_end *at)
{
	char buf[REQUEST_SIZE] __attribute__((aligned(8)));
	struct loopback_pair p = {.from = *at, .to = *at};
	uint64_t cgroup = 0;

	p.from.port = 0;
	if (nl || nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		nl_talk(nl, put_request(buf, IPPROTO_UDP, &p), found_cgroup, &cgroup);
	return cgroup;
}

struct udp_visitor {
	local_udp_fn *fn;
	void *arg;
};

static int found_udp(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	const struct udp_visitor *v = arg;
	const __be32 *addr = m->id.idiag_src;
	bool six = m->idiag_family == AF_INET6, any = !addr[0] && !(six && (addr[1] | addr[2] | addr[3]));
	struct loopback_end at = {.addr = {[10] = 0xff, [11] = 0xff, [12] = IN_LOOPBACKNET, [15] = 1},
				  .port = m->id.idiag_sport};

	if (!any)
		memcpy(at.addr + (six ? 0 : 12), addr, six ? 16 : 4);
	if (loopback_is_localhost(&at))
		v->fn(&at, cgroup_of(nlh), v->arg);
	if (any && six)
		v->fn(&(struct loopback_end){.addr = {[15] = 1}, .port = at.port}, cgroup_of(nlh), v->arg);
	return MNL_CB_OK;
}

void local_udp_sockets(local_udp_fn *fn, void *arg)
{
	struct udp_visitor v = {fn, arg};

	if (!nl && nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) < 0)
		return;
	sock_diag_each(nl, AF_INET, IPPROTO_UDP, ~0U, found_udp, &v);
	sock_diag_each(nl, AF_INET6, IPPROTO_UDP, ~0U, found_udp, &v);
}

/* ---- batched queries ---- */

static int answer_of(const struct nlmsghdr *nlh)
{
	const struct nlmsgerr *e = mnl_nlmsg_get_payload(nlh);

	if (nlh->nlmsg_type != NLMSG_ERROR)
		return state_of(mnl_nlmsg_get_payload(nlh));
	return e->error == -ENOENT ? 0 : e->error;
}

/*
 * The kernel has queued one reply per request by the time send() returns. Return the number of replies
 * read.
 */
static size_t take_answers(size_t n, int *state)
{
	static char in[BATCH_SIZE][ANSWER_MAX] __attribute__((aligned(8)));
	struct mmsghdr m[BATCH_SIZE] = {0};
	struct iovec iov[BATCH_SIZE];
	int came;

	for (size_t i = 0; i < n; i++) {
		iov[i] = (struct iovec){in[i], ANSWER_MAX};
		m[i].msg_hdr = (struct msghdr){.msg_iov = &iov[i], .msg_iovlen = 1};
	}
	came = recvmmsg(mnl_socket_get_fd(nl->sock), m, (unsigned int)n, MSG_DONTWAIT, nullptr);
	for (int i = 0; i < came; i++) {
		const struct nlmsghdr *nlh = (const void *)in[i];

		if (m[i].msg_len < MNL_NLMSG_HDRLEN + sizeof(struct nlmsgerr) ||
		    nlh->nlmsg_seq != (uint32_t)i)
			return (size_t)i;
		state[i] = answer_of(nlh);
	}
	return came < 0 ? 0 : (size_t)came;
}

/* Return the number of states obtained, which is less than n after an error or unexpected message. */
static size_t query_batch(const struct loopback_pair *p, size_t n, int *state)
{
	char buf[BATCH_SIZE * NLMSG_ALIGN(REQUEST_SIZE)] __attribute__((aligned(8)));

	if (!nl && nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) < 0)
		return 0;
	for (size_t i = 0; i < n; i++) {
		struct nlmsghdr *nlh = put_request(buf + i * NLMSG_ALIGN(REQUEST_SIZE), IPPROTO_TCP, &p[i]);

		nlh->nlmsg_flags = NLM_F_REQUEST;
		nlh->nlmsg_seq = (uint32_t)i;
	}
	if (mnl_socket_sendto(nl->sock, buf, n * NLMSG_ALIGN(REQUEST_SIZE)) < 0)
		return 0;
	return take_answers(n, state);
}

void local_sockets(const struct loopback_pair *p, size_t n, int *state)
{
	for (size_t at = 0, some; at < n; at += some) {
		size_t known;

		some = n - at < BATCH_SIZE ? n - at : BATCH_SIZE;
		known = query_batch(p + at, some, state + at);
		if (known < some) {
			nl_close(nl); /* discard any remaining replies */
			nl = nullptr;
		}
		for (; known < some; known++)
			state[at + known] = local_socket(p + at + known);
	}
}
