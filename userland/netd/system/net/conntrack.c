// SPDX-License-Identifier: GPL-2.0
/* Translates between struct conntrack_entry and ctnetlink messages. */
#include "conntrack.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter/nfnetlink_conntrack.h>

#include "userland/lib/kernel/net/nfnetlink.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"

#define ENTRY_COUNT   "/proc/sys/net/netfilter/nf_conntrack_count"
#define FILTER_IP_SRC 0x01 /* for CTA_FILTER_*_FLAGS; the kernel's UAPI headers do not export it */
#define MESSAGE_MAX   640
#define BATCH	      128 /* the socket's receive buffer must hold an error for each message */

/* It stays open, because closing it can wait for an RCU grace period. */
static struct nl *nl;

static int open_socket(void)
{
	return nl ? 0 : nl_open(NETLINK_NETFILTER, 0, 0, &nl);
}

static struct nlmsghdr *begin(void *buf, uint8_t family, uint16_t type)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct nfgenmsg *nfg = mnl_nlmsg_put_extra_header(nlh, sizeof(*nfg));

	nlh->nlmsg_type = (NFNL_SUBSYS_CTNETLINK << 8) | type;
	nfg->nfgen_family = family == DIP_INET6 ? AF_INET6 : AF_INET;
	return nlh;
}

/* ---- whether connection tracking is in use ---- */

/* If the file is missing, conntrack is not loaded, and a request would load it. */
bool conntrack_has_entries(void)
{
	return value_read("", 0, ENTRY_COUNT) > 0;
}

static void send_datagram_to_self(struct sockaddr *address, socklen_t len)
{
	_close_ int fd = socket(address->sa_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && !bind(fd, address, len) && !getsockname(fd, address, &len))
		sendto(fd, "", 0, 0, address, len);
}

/* A loaded module tracks nothing until a rule needs it, and only a packet shows whether one does. */
static bool tracks_packets(void)
{
	struct sockaddr_in four = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
	const long long entries = value_read("", -1, ENTRY_COUNT);

	if (entries)
		return entries > 0;
	send_datagram_to_self((struct sockaddr *)&four, sizeof(four));
	send_datagram_to_self((struct sockaddr *)&six, sizeof(six));
	return conntrack_has_entries();
}

bool conntrack_is_active(void)
{
	const bool is_active = tracks_packets();
	struct conntrack_entry unused;

	if (is_active && !nl)
		conntrack_find(DIP_INET, &(struct conntrack_tuple){0}, &unused);
	return is_active;
}

/* ---- reading ---- */

static void copy_value(void *to, size_t size, const struct nlattr *a)
{
	const size_t len = a ? mnl_attr_get_payload_len(a) : 0;

	if (len)
		memcpy(to, mnl_attr_get_payload(a), len < size ? len : size);
}

#define read_nested(to, nest, type) copy_value(&(to), sizeof(to), nf_nested(nest, type))

static void read_tuple(struct conntrack_entry *e, enum conntrack_direction d, const struct nlattr *a)
{
	const struct nlattr *ip = nf_nested(a, CTA_TUPLE_IP), *proto = nf_nested(a, CTA_TUPLE_PROTO);
	const bool six = e->family == DIP_INET6;

	read_nested(e->tuple[d].src, ip, six ? CTA_IP_V6_SRC : CTA_IP_V4_SRC);
	read_nested(e->tuple[d].dst, ip, six ? CTA_IP_V6_DST : CTA_IP_V4_DST);
	read_nested(e->proto, proto, CTA_PROTO_NUM);
	read_nested(e->tuple[d].sport, proto, CTA_PROTO_SRC_PORT);
	read_nested(e->tuple[d].dport, proto, CTA_PROTO_DST_PORT);
	read_nested(e->zone[d], a, CTA_TUPLE_ZONE);
}

static void read_tcp(struct conntrack_entry *e, const struct nlattr *tcp)
{
	read_nested(e->tcp_state, tcp, CTA_PROTOINFO_TCP_STATE);
	for (int d = 0; d < CONNTRACK_DIRECTIONS; d++) {
		read_nested(e->tcp_wscale[d], tcp, CTA_PROTOINFO_TCP_WSCALE_ORIGINAL + d);
		read_nested(e->tcp_flags[d], tcp, CTA_PROTOINFO_TCP_FLAGS_ORIGINAL + d);
	}
}

static void read_three(__be32 values[3], const struct nlattr *nest)
{
	for (int i = 0; i < 3; i++)
		read_nested(values[i], nest, i + 1);
}

static void read_attribute(struct conntrack_entry *e, const struct nlattr *a)
{
	const int type = mnl_attr_get_type(a);

	switch (type) {
	case CTA_TUPLE_ORIG:
	case CTA_TUPLE_REPLY:
		read_tuple(e, type == CTA_TUPLE_REPLY, a);
		break;
	case CTA_ZONE:
		e->zone[CONNTRACK_ORIGINAL] = e->zone[CONNTRACK_REPLY] = mnl_attr_get_u16(a);
		break;
	case CTA_STATUS:
		e->status = ntohl(mnl_attr_get_u32(a));
		break;
	case CTA_TIMEOUT:
		e->timeout = ntohl(mnl_attr_get_u32(a));
		break;
	case CTA_MARK:
		e->mark = mnl_attr_get_u32(a);
		break;
	case CTA_LABELS:
		copy_value(e->labels, sizeof(e->labels), a);
		break;
	case CTA_HELP:
		read_nested(e->helper, a, CTA_HELP_NAME);
		break;
	case CTA_PROTOINFO:
		read_tcp(e, nf_nested(a, CTA_PROTOINFO_TCP));
		break;
	case CTA_SEQ_ADJ_ORIG:
	case CTA_SEQ_ADJ_REPLY:
		read_three(e->seq_adjust[type == CTA_SEQ_ADJ_REPLY], a);
		break;
	case CTA_SYNPROXY:
		read_three(e->synproxy, a);
		break;
	}
}

struct dump {
	const struct conntrack_filter *filter;
	conntrack_entry_fn *fn;
	void *arg;
};

static int read_entry(const struct nlmsghdr *nlh, void *entry)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct nfgenmsg))
	{
		read_attribute(entry, a);
	}
	return MNL_CB_OK;
}

static int on_entry(const struct nlmsghdr *nlh, void *arg)
{
	const struct dump *dump = arg;
	const struct conntrack_filter *f = dump->filter;
	struct conntrack_entry e = {.family = f->src.family};

	read_entry(nlh, &e);
	if ((e.proto == IPPROTO_TCP || e.proto == IPPROTO_UDP) && (e.status & f->status) == f->status &&
	    !memcmp(e.tuple[f->direction].src, f->src.addr, sizeof(f->src.addr)))
		dump->fn(dump->arg, &e);
	return MNL_CB_OK;
}

static void put_source_filter(struct nlmsghdr *nlh, const struct conntrack_filter *f)
{
	struct nlattr *nest = mnl_attr_nest_start(nlh, CTA_TUPLE_ORIG + f->direction);
	struct nlattr *ip = mnl_attr_nest_start(nlh, CTA_TUPLE_IP);

	mnl_attr_put(nlh, CTA_IP_V4_SRC, ipaddr_len(&f->src), f->src.addr);
	mnl_attr_nest_end(nlh, ip);
	mnl_attr_nest_end(nlh, nest);
	nest = mnl_attr_nest_start(nlh, CTA_FILTER);
	mnl_attr_put_u32(nlh, CTA_FILTER_ORIG_FLAGS + f->direction, FILTER_IP_SRC);
	mnl_attr_nest_end(nlh, nest);
}

int conntrack_each(const struct conntrack_filter *filter, conntrack_entry_fn *fn, void *arg)
{
	char buf[MESSAGE_MAX] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = begin(buf, filter->src.family, IPCTNL_MSG_CT_GET);

	if (filter->src.family == DIP_INET) /* some kernels invert the comparison of IPv6 addresses */
		put_source_filter(nlh, filter);
	if (filter->status)
		mnl_attr_put_u32(nlh, CTA_STATUS, htonl(filter->status));
	nlh->nlmsg_flags = NLM_F_DUMP;
	return open_socket() ?: nl_talk(nl, nlh, on_entry, &(struct dump){filter, fn, arg});
}

static int on_expectation(const struct nlmsghdr *nlh, void *arg)
{
	const struct dump *dump = arg;
	struct conntrack_entry master = {.family = nf_family(nlh) == AF_INET6 ? DIP_INET6 : DIP_INET};

	read_tuple(&master, CONNTRACK_ORIGINAL, nf_attribute(nlh, CTA_EXPECT_MASTER));
	master.tuple[CONNTRACK_REPLY] = conntrack_tuple_invert(&master.tuple[CONNTRACK_ORIGINAL]);
	dump->fn(dump->arg, &master);
	return MNL_CB_OK;
}

int conntrack_each_expecting(conntrack_entry_fn *fn, void *arg)
{
	return open_socket()
		       ?: nf_dump(nl, NFNL_SUBSYS_CTNETLINK_EXP, IPCTNL_MSG_EXP_GET, nullptr, on_expectation,
				  &(struct dump){.fn = fn, .arg = arg});
}

/* ---- writing ---- */

static bool is_zero(const void *value, size_t len)
{
	static const uint8_t zeros[32];

	return !memcmp(value, zeros, len);
}

static void put_address(struct nlmsghdr *nlh, const struct conntrack_entry *e, int type4, int type6,
			const uint8_t *addr)
{
	mnl_attr_put(nlh, e->family == DIP_INET6 ? type6 : type4, e->family == DIP_INET6 ? 16 : 4, addr);
}

/* The kernel takes one zone, which applies to both directions or to the tuple that contains it. */
static void put_tuple(struct nlmsghdr *nlh, const struct conntrack_entry *e, enum conntrack_direction d,
		      const struct conntrack_tuple *t)
{
	struct nlattr *tuple = mnl_attr_nest_start(nlh, CTA_TUPLE_ORIG + d);
	struct nlattr *nest = mnl_attr_nest_start(nlh, CTA_TUPLE_IP);

	put_address(nlh, e, CTA_IP_V4_SRC, CTA_IP_V6_SRC, t->src);
	put_address(nlh, e, CTA_IP_V4_DST, CTA_IP_V6_DST, t->dst);
	mnl_attr_nest_end(nlh, nest);
	nest = mnl_attr_nest_start(nlh, CTA_TUPLE_PROTO);
	mnl_attr_put_u8(nlh, CTA_PROTO_NUM, e->proto);
	mnl_attr_put_u16(nlh, CTA_PROTO_SRC_PORT, t->sport);
	mnl_attr_put_u16(nlh, CTA_PROTO_DST_PORT, t->dport);
	mnl_attr_nest_end(nlh, nest);
	if (e->zone[d] && !e->zone[!d])
		mnl_attr_put_u16(nlh, CTA_TUPLE_ZONE, e->zone[d]);
	mnl_attr_nest_end(nlh, tuple);
}

static void put_nat(struct nlmsghdr *nlh, const struct conntrack_entry *e, int type, const uint8_t *addr,
		    __be16 port)
{
	struct nlattr *nat = mnl_attr_nest_start(nlh, type), *ports;

	put_address(nlh, e, CTA_NAT_V4_MINIP, CTA_NAT_V6_MINIP, addr);
	ports = mnl_attr_nest_start(nlh, CTA_NAT_PROTO);
	mnl_attr_put_u16(nlh, CTA_PROTONAT_PORT_MIN, port);
	mnl_attr_put_u16(nlh, CTA_PROTONAT_PORT_MAX, port);
	mnl_attr_nest_end(nlh, ports);
	mnl_attr_nest_end(nlh, nat);
}

static void put_three(struct nlmsghdr *nlh, int type, const __be32 values[3])
{
	struct nlattr *nest = mnl_attr_nest_start(nlh, type);

	for (int i = 0; i < 3; i++)
		mnl_attr_put_u32(nlh, i + 1, values[i]);
	mnl_attr_nest_end(nlh, nest);
}

/* The kernel derives the translated reply tuple from the NAT attributes. */
static void put_initial_attributes(struct nlmsghdr *nlh, const struct conntrack_entry *e)
{
	const struct conntrack_tuple inverse = conntrack_tuple_invert(&e->tuple[CONNTRACK_ORIGINAL]);
	const struct conntrack_tuple *reply = &e->tuple[CONNTRACK_REPLY];

	put_tuple(nlh, e, CONNTRACK_REPLY, &inverse);
	if (e->status & IPS_SRC_NAT)
		put_nat(nlh, e, CTA_NAT_SRC, reply->dst, reply->dport);
	if (e->status & IPS_DST_NAT)
		put_nat(nlh, e, CTA_NAT_DST, reply->src, reply->sport);
	for (int d = 0; d < CONNTRACK_DIRECTIONS && e->status & IPS_SEQ_ADJUST; d++)
		put_three(nlh, CTA_SEQ_ADJ_ORIG + d, e->seq_adjust[d]);
	if (!is_zero(e->synproxy, sizeof(e->synproxy)))
		put_three(nlh, CTA_SYNPROXY, e->synproxy);
	if (*e->helper) {
		struct nlattr *help = mnl_attr_nest_start(nlh, CTA_HELP);
		char name[sizeof(e->helper)] = "";

		memcpy(name, e->helper, sizeof(name) - 1);
		mnl_attr_put_strz(nlh, CTA_HELP_NAME, name);
		mnl_attr_nest_end(nlh, help);
	}
}

/* IP_CT_TCP_FLAG_MAXACK_SET is cleared, because it would check resets against an unknown sequence number. */
static void put_tcp(struct nlmsghdr *nlh, const struct conntrack_entry *e, bool is_new)
{
	const uint8_t negotiated = is_new ? IP_CT_TCP_FLAG_WINDOW_SCALE | IP_CT_TCP_FLAG_SACK_PERM |
						    IP_CT_TCP_FLAG_CLOSE_INIT
					  : 0;
	struct nlattr *info = mnl_attr_nest_start(nlh, CTA_PROTOINFO);
	struct nlattr *tcp = mnl_attr_nest_start(nlh, CTA_PROTOINFO_TCP);

	mnl_attr_put_u8(nlh, CTA_PROTOINFO_TCP_STATE, e->tcp_state);
	for (int d = 0; d < CONNTRACK_DIRECTIONS; d++) {
		const struct nf_ct_tcp_flags flags = {
			.flags = (e->tcp_flags[d] & negotiated) | IP_CT_TCP_FLAG_BE_LIBERAL,
			.mask = negotiated | IP_CT_TCP_FLAG_BE_LIBERAL | IP_CT_TCP_FLAG_MAXACK_SET};

		mnl_attr_put(nlh, CTA_PROTOINFO_TCP_FLAGS_ORIGINAL + d, sizeof(flags), &flags);
		if (is_new)
			mnl_attr_put_u8(nlh, CTA_PROTOINFO_TCP_WSCALE_ORIGINAL + d, e->tcp_wscale[d]);
	}
	mnl_attr_nest_end(nlh, tcp);
	mnl_attr_nest_end(nlh, info);
}

/* An update cannot clear status bits, so it sets either all of them or none. */
static void put_state(struct nlmsghdr *nlh, const struct conntrack_entry *e, bool is_new)
{
	const uint32_t status = e->status & (IPS_SEEN_REPLY | IPS_ASSURED);

	if (is_new || status == (IPS_SEEN_REPLY | IPS_ASSURED))
		mnl_attr_put_u32(nlh, CTA_STATUS, htonl(status | IPS_CONFIRMED));
	mnl_attr_put_u32(nlh, CTA_TIMEOUT, htonl(e->timeout));
	if (e->proto == IPPROTO_TCP)
		put_tcp(nlh, e, is_new);
	if (e->mark)
		mnl_attr_put_u32(nlh, CTA_MARK, e->mark);
	if (!is_zero(e->labels, sizeof(e->labels)))
		mnl_attr_put(nlh, CTA_LABELS, sizeof(e->labels), e->labels);
}

static struct nlmsghdr *put_change(void *buf, enum conntrack_change change, const struct conntrack_entry *e)
{
	const bool deletes = change == CONNTRACK_DELETE || change == CONNTRACK_DELETE_REPLY;
	const enum conntrack_direction d = change == CONNTRACK_DELETE_REPLY;
	struct nlmsghdr *nlh = begin(buf, e->family, deletes ? IPCTNL_MSG_CT_DELETE : IPCTNL_MSG_CT_NEW);

	nlh->nlmsg_flags = NLM_F_REQUEST | (change == CONNTRACK_CREATE ? NLM_F_CREATE | NLM_F_EXCL : 0);
	put_tuple(nlh, e, d, &e->tuple[d]);
	if (e->zone[d] && e->zone[!d])
		mnl_attr_put_u16(nlh, CTA_ZONE, e->zone[d]);
	if (change == CONNTRACK_CREATE)
		put_initial_attributes(nlh, e);
	if (!deletes)
		put_state(nlh, e, change == CONNTRACK_CREATE);
	return nlh;
}

/* The kernel has handled all messages when the send returns, and replies only to those that have failed. */
static int read_errors(struct conntrack_request *requests, size_t n)
{
	const struct nlmsghdr *nlh = (void *)nl->in;
	const struct nlmsgerr *reply = mnl_nlmsg_get_payload(nlh);

	while (recv(mnl_socket_get_fd(nl->sock), nl->in, sizeof(nl->in), MSG_DONTWAIT) > 0)
		if (nlh->nlmsg_type == NLMSG_ERROR && nlh->nlmsg_seq < n)
			requests[nlh->nlmsg_seq].error = reply->error;
	return errno == EAGAIN ? 0 : -errno;
}

static int apply_batch(enum conntrack_change change, struct conntrack_request *requests, size_t n)
{
	static char buf[BATCH * MESSAGE_MAX] __attribute__((aligned(8)));
	size_t len = 0;

	for (size_t i = 0; i < n; i++) {
		struct nlmsghdr *nlh = put_change(buf + len, change, requests[i].entry);

		nlh->nlmsg_seq = (uint32_t)i;
		len += nlh->nlmsg_len;
		requests[i].error = 0;
	}
	return mnl_socket_sendto(nl->sock, buf, len) < 0 ? -errno : read_errors(requests, n);
}

int conntrack_apply(enum conntrack_change change, struct conntrack_request *requests, size_t n)
{
	int err = n ? open_socket() : 0;

	for (size_t at = 0; at < n && !err; at += BATCH)
		err = apply_batch(change, requests + at, n - at < BATCH ? n - at : BATCH);
	if (err) { /* unread errors would be taken for those of the next batch */
		nl_close(nl);
		nl = nullptr;
	}
	return err;
}

/* ---- single entries ---- */

int conntrack_find(uint8_t family, const struct conntrack_tuple *t, struct conntrack_entry *out)
{
	char buf[MESSAGE_MAX] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = begin(buf, family, IPCTNL_MSG_CT_GET);

	*out = (struct conntrack_entry){.family = family, .proto = IPPROTO_TCP};
	put_tuple(nlh, out, CONNTRACK_ORIGINAL, t);
	return open_socket() ?: nl_talk(nl, nlh, read_entry, out);
}

void conntrack_set_original(uint8_t family, const struct conntrack_tuple *t)
{
	struct conntrack_entry old, new;

	if (conntrack_find(family, t, &old) || old.status & IPS_NAT_MASK ||
	    !memcmp(&old.tuple[CONNTRACK_ORIGINAL], t, sizeof(*t)))
		return;
	new = old;
	for (int d = 0; d < CONNTRACK_DIRECTIONS; d++) {
		new.tuple[d] = old.tuple[!d];
		new.tcp_flags[d] = old.tcp_flags[!d];
		new.tcp_wscale[d] = old.tcp_wscale[!d];
		memcpy(new.seq_adjust[d], old.seq_adjust[!d], sizeof(new.seq_adjust[d]));
	}
	conntrack_apply(CONNTRACK_DELETE, &(struct conntrack_request){&old}, 1);
	conntrack_apply(CONNTRACK_CREATE, &(struct conntrack_request){&new}, 1);
}
