// SPDX-License-Identifier: GPL-2.0
/*
 * sock_diag requests over libmnl, one at a time on one socket. Event loop thread only. Destroying sockets
 * needs CAP_NET_ADMIN and CONFIG_INET_DIAG_DESTROY.
 */
#include "sockdiag.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/kernel/net/nl.h"

struct sockdiag {
	struct nl *nl;
	enum { ASKS, NOTES, KNOWS } closing; /* see sockdiag_note_closing() */
	struct sockdiag_sock *noted;
	size_t n_noted, noted_size; /* elements used, bytes allocated */
};

int sockdiag_open(struct sockdiag **out)
{
	struct sockdiag *d = must(calloc(1, sizeof(*d)));
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &d->nl);

	if (err)
		free(d);
	else
		*out = d;
	return err;
}

void sockdiag_close(struct sockdiag *d)
{
	if (!d)
		return;
	nl_close(d->nl);
	free(d->noted);
	free(d);
}

static struct inet_diag_req_v2 *request(struct nlmsghdr **nlh, char *buf, uint16_t type)
{
	*nlh = mnl_nlmsg_put_header(buf);
	(*nlh)->nlmsg_type = type;
	return mnl_nlmsg_put_extra_header(*nlh, sizeof(struct inet_diag_req_v2));
}

struct dump {
	int proto;
	sockdiag_fn *fn;
	void *arg;
};

static bool is_mapped(const __be32 src[4], int family)
{
	return family == AF_INET6 && IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)src);
}

static struct ipaddr read_addr(const __be32 src[4], int family)
{
	if (is_mapped(src, family))
		return ipaddr_of(DIP_INET, &src[3]);
	return ipaddr_of(family == AF_INET6 ? DIP_INET6 : DIP_INET, src);
}

static int dump_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	const struct dump *dump = arg;
	const struct nlattr *a;
	struct sockdiag_sock s = {
		.proto = dump->proto,
		.family = m->idiag_family,
		.state = m->idiag_state,
		.port = ntohs(m->id.idiag_sport),
		.rport = ntohs(m->id.idiag_dport),
		.inode = m->idiag_inode,
		.unsent = m->idiag_wqueue,
		.cookie = (uint64_t)m->id.idiag_cookie[1] << 32 | m->id.idiag_cookie[0],
		.mapped = is_mapped(m->id.idiag_src, m->idiag_family),
		.addr = read_addr(m->id.idiag_src, m->idiag_family),
		.raddr = read_addr(m->id.idiag_dst, m->idiag_family),
	};

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) == INET_DIAG_CGROUP_ID)
			memcpy(&s.cgroup, mnl_attr_get_payload(a), sizeof(s.cgroup));
		else if (mnl_attr_get_type(a) == INET_DIAG_SKV6ONLY)
			s.only6 = mnl_attr_get_u8(a);
	}
	dump->fn(dump->arg, &s);
	return MNL_CB_OK;
}

static int dump_family(struct sockdiag *d, int family, uint32_t states, struct dump *dump)
{
	return sock_diag_each(d->nl, family, dump->proto, states, dump_cb, dump);
}

/*
 * The kernel's connection hash table has a bucket per 100 KB of memory, and walking it takes a millisecond
 * even if it is empty. The legacy request covers both families in a single walk.
 */
static int dump_tcp(struct sockdiag *d, uint32_t states, struct dump *dump)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct inet_diag_req *req;

	nlh->nlmsg_type = TCPDIAG_GETSOCK;
	nlh->nlmsg_flags = NLM_F_DUMP;
	req = mnl_nlmsg_put_extra_header(nlh, sizeof(*req));
	req->idiag_states = states;
	return nl_talk(d->nl, nlh, dump_cb, dump);
}

void sockdiag_note_closing(struct sockdiag *d, bool on)
{
	d->closing = on ? NOTES : ASKS;
	d->n_noted = 0;
}

struct noting {
	struct sockdiag *diag;
	sockdiag_fn *fn;
	void *arg;
};

static void note(void *arg, const struct sockdiag_sock *s)
{
	struct noting *n = arg;
	struct sockdiag *d = n->diag;

	if (1u << s->state & SOCKDIAG_CLOSING) {
		d->noted = grow(d->noted, &d->noted_size, d->n_noted * sizeof(*s), sizeof(*s));
		d->noted[d->n_noted++] = *s;
	}
	n->fn(n->arg, s);
}

static int dump_and_note(struct sockdiag *d, uint32_t states, struct dump *dump)
{
	struct noting noting = {d, dump->fn, dump->arg};
	struct dump noted = {dump->proto, note, &noting};
	int err = dump_tcp(d, states, &noted);

	d->closing = err ? ASKS : KNOWS;
	return err;
}

static int dump_noted(const struct sockdiag *d, uint32_t states, const struct dump *dump)
{
	for (size_t i = 0; i < d->n_noted; i++)
		if (1u << d->noted[i].state & states)
			dump->fn(dump->arg, &d->noted[i]);
	return 0;
}

int sockdiag_dump(struct sockdiag *d, int proto, uint32_t states, sockdiag_fn *fn, void *arg)
{
	struct dump dump = {proto, fn, arg};

	if (proto == IPPROTO_TCP && d->closing == KNOWS && !(states & ~SOCKDIAG_CLOSING))
		return dump_noted(d, states, &dump);
	if (proto == IPPROTO_TCP && d->closing == NOTES && !(~states & SOCKDIAG_CLOSING))
		return dump_and_note(d, states, &dump);
	if (proto == IPPROTO_TCP)
		return dump_tcp(d, states, &dump);
	return dump_family(d, AF_INET, states, &dump) ?: dump_family(d, AF_INET6, states, &dump);
}

static void fill_addr(__be32 dst[4], const struct ipaddr *addr, bool mapped)
{
	if (mapped) {
		dst[2] = htonl(0xffff);
		memcpy(&dst[3], addr->addr, 4);
	} else {
		memcpy(dst, addr->addr, 16);
	}
}

static void fill_id(struct inet_diag_sockid *id, const struct sockdiag_sock *s)
{
	id->idiag_sport = htons(s->port);
	id->idiag_dport = htons(s->rport);
	id->idiag_cookie[0] = (uint32_t)s->cookie;
	id->idiag_cookie[1] = s->cookie >> 32;
	fill_addr(id->idiag_src, &s->addr, s->mapped);
	fill_addr(id->idiag_dst, &s->raddr, s->mapped);
}

int sockdiag_destroy(struct sockdiag *d, const struct sockdiag_sock *s)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh;
	struct inet_diag_req_v2 *req = request(&nlh, buf, SOCK_DESTROY);

	req->sdiag_family = s->family;
	req->sdiag_protocol = s->proto;
	req->idiag_states = 1u << s->state;
	fill_id(&req->id, s);
	return nl_talk(d->nl, nlh, nullptr, nullptr);
}

struct received {
	uint64_t bytes;
	struct sockdiag_sock *sock;
};

static int received_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct received *r = arg;
	const struct nlattr *a;
	struct tcp_info info = {};
	size_t len;

	r->sock->state = m->idiag_state;
	r->sock->inode = m->idiag_inode;
	r->sock->cookie = (uint64_t)m->id.idiag_cookie[1] << 32 | m->id.idiag_cookie[0];
	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) != INET_DIAG_INFO)
			continue;
		len = mnl_attr_get_payload_len(a);
		memcpy(&info, mnl_attr_get_payload(a), len < sizeof(info) ? len : sizeof(info));
		r->bytes = info.tcpi_bytes_received;
	}
	return MNL_CB_OK;
}

int sockdiag_received(struct sockdiag *d, struct sockdiag_sock *s, uint64_t *bytes)
{
	struct inet_diag_req_v2 body = {0};
	struct sock_diag_request message;
	struct received r = {.sock = s};
	int err;

	body.sdiag_family = s->family;
	body.sdiag_protocol = IPPROTO_TCP;
	body.idiag_states = SOCKDIAG_ALL;
	body.idiag_ext = 1 << (INET_DIAG_INFO - 1);
	fill_id(&body.id, s);
	body.id.idiag_cookie[0] = body.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
	err = nl_talk(d->nl, sock_diag_inet(&message, 0, body), received_cb, &r);
	*bytes = r.bytes;
	/* If the connection does not exist, the kernel returns the listener. */
	return err ?: 1u << s->state & SOCKDIAG_LISTEN ? -ENOENT : 0;
}

int sockdiag_find_tcp(struct sockdiag *d, struct sockdiag_sock *s)
{
	uint64_t bytes;

	s->proto = IPPROTO_TCP;
	s->family = (uint8_t)ipaddr_af(&s->addr);
	return sockdiag_received(d, s, &bytes);
}

/*
 * Sockets are collected before they are destroyed, because a request during a dump would mix up the
 * replies.
 */
struct gather {
	struct sockdiag_sock *sock;
	size_t n, size;
	struct ipaddr addr; /* match by address and port (0 for any) if `cookie` is 0 */
	uint16_t port;
	uint64_t cookie; /* match this socket only */
	sockdiag_spare_fn *spare;
	void *arg;
};

static void gather_fn(void *arg, const struct sockdiag_sock *s)
{
	struct gather *g = arg;

	if (g->cookie ? s->cookie != g->cookie
		      : !ipaddr_equal(&s->addr, &g->addr) || (g->port && s->port != g->port))
		return;
	if (g->spare && g->spare(g->arg, s))
		return;
	g->sock = grow(g->sock, &g->size, g->n * sizeof(*s), sizeof(*s));
	g->sock[g->n++] = *s;
}

static int destroy_gathered(struct sockdiag *d, struct gather *g, int proto, uint32_t states)
{
	int err = sockdiag_dump(d, proto, states, gather_fn, g);
	int n = 0;

	for (size_t i = 0; i < g->n && !err; i++) {
		err = sockdiag_destroy(d, &g->sock[i]);
		/* already closed, or TIME_WAIT before Linux 6.5 */
		if (err == -ENOENT || err == -EOPNOTSUPP)
			err = 0;
		else if (!err)
			n++;
	}
	g->n = 0;
	return err ? err : n;
}

int sockdiag_destroy_cookie(struct sockdiag *d, int proto, uint64_t cookie)
{
	struct gather g = {.cookie = cookie};
	int n = destroy_gathered(d, &g, proto, SOCKDIAG_ALL);

	free(g.sock);
	return n < 0 ? n : n ? 0 : -ENOENT;
}

int sockdiag_destroy_addr(struct sockdiag *d, int proto, const struct ipaddr *addr, uint16_t port,
			  sockdiag_spare_fn *spare, void *arg)
{
	struct gather g = {.addr = *addr, .port = port, .spare = spare, .arg = arg};
	int n = destroy_gathered(d, &g, proto, SOCKDIAG_ALL);

	free(g.sock);
	return n;
}

static void socket_at(int pid, int dir, const char *name, sockdiag_holder_fn *fn, void *arg)
{
	char link[64] = "";
	uint32_t inode;

	if (readlinkat(dir, name, link, sizeof(link) - 1) > 0 && sscanf(link, "socket:[%u]", &inode) == 1)
		fn(arg, pid, inode);
}

static void sockets_of(int pid, int below, sockdiag_holder_fn *fn, void *arg)
{
	_closedir_ DIR *dir = nullptr;
	struct dirent *e;
	char name[64];

	snprintf(name, sizeof(name), "/proc/%d/fd", pid);
	dir = opendir(name);
	if (dir && below && open_fds_count(pid) > below) {
		for (int fd = 0; fd < below; fd++) {
			snprintf(name, sizeof(name), "%d", fd);
			socket_at(pid, dirfd(dir), name, fn, arg);
		}
		return;
	}
	while (dir && (e = readdir(dir)))
		socket_at(pid, dirfd(dir), e->d_name, fn, arg);
}

void sockdiag_holders(const char *cgroup, sockdiag_holder_fn *fn, void *arg)
{
	sockdiag_holders_below(cgroup, 0, fn, arg);
}

void sockdiag_holders_below(const char *cgroup, int below, sockdiag_holder_fn *fn, void *arg)
{
	_fclose_ FILE *f = nullptr;
	char path[PATH_MAX];
	int pid;

	if (snprintf(path, sizeof(path), "%s/cgroup.procs", cgroup) >= (int)sizeof(path))
		return;
	f = fopen(path, "re");
	while (f && fscanf(f, "%d", &pid) == 1)
		if (pid > 0)
			sockets_of(pid, below, fn, arg);
	dir_each(e, opendir(cgroup)) {
		if (e.type != DT_DIR || e.name[0] == '.')
			continue;
		if (snprintf(path, sizeof(path), "%s/%s", cgroup, e.name) < (int)sizeof(path))
			sockdiag_holders_below(path, below, fn, arg);
	}
}
