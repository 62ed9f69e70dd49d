// SPDX-License-Identifier: GPL-2.0
/*
 * Creates and removes IPsec SAs and policies; see ipsec.h. Those of one tunnel or port are identified by their
 * reqid, which for a tunnel is also the if_id of its xfrm interface.
 */
#include "ipsec.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <linux/xfrm.h>

#include "userland/lib/util/cleanup.h"
#include "lo_settings.h"
#include "nl.h"

#define NAME	     "ssi-esp"
#define NUMBERS	     4096
#define ID	     0x73730000U  /* if_id base, ORed with the tunnel number */
#define PORT_ID	     0x73760000U  /* reqid base, ORed with the port */
#define FLOW_ID	     0x73750000U  /* reqid base, ORed with the flow's number and direction */
#define WINDOW	     1024	  /* replay window, in packets */
#define PACKETS	     (1ULL << 32) /* hard packet limit per key; the SA then expires */
#define PORT_PACKETS (1ULL << 38) /* higher, because an expiry stalls a connection until its timeout */
#define MSG_BUF_SIZE 1024

static bool is_tunnel(uint32_t id)
{
	return (id & ~0xffffU) == ID;
}

static bool is_flow(uint32_t id)
{
	return (id & ~0xffffU) == FLOW_ID;
}

static void close_nl(struct nl **nl)
{
	nl_close(*nl);
}

static int send_request(int bus, struct nlmsghdr *nlh)
{
	_cleanup_(close_nl) struct nl *nl = nullptr;

	return nl_open(bus, 0, 0, &nl) ?: nl_talk(nl, nlh, nullptr, nullptr);
}

void ipsec_name(int number, char name[IF_NAMESIZE])
{
	snprintf(name, IF_NAMESIZE, NAME "%d", number);
}

/* ---- xfrm interface ---- */

static struct nlmsghdr *link_request(char *buf, uint16_t type, uint16_t flags, int number, unsigned int up)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct ifinfomsg *ifi = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifi));
	char name[IF_NAMESIZE];

	nlh->nlmsg_type = type;
	nlh->nlmsg_flags = flags;
	ifi->ifi_flags = ifi->ifi_change = up;
	ipsec_name(number, name);
	mnl_attr_put_strz(nlh, IFLA_IFNAME, name);
	return nlh;
}

static int add_link(int number)
{
	char buf[MSG_BUF_SIZE], name[IF_NAMESIZE];
	struct nlmsghdr *nlh = link_request(buf, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, number, 0);
	struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO), *data;
	int err;

	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "xfrm");
	data = mnl_attr_nest_start(nlh, IFLA_INFO_DATA);
	mnl_attr_put_u32(nlh, IFLA_XFRM_IF_ID, ID | (uint32_t)number);
	mnl_attr_nest_end(nlh, data);
	mnl_attr_nest_end(nlh, info);
	err = send_request(NETLINK_ROUTE, nlh);
	ipsec_name(number, name);
	if (!err) /* keep the interface from sending IPv6 autoconfiguration packets */
		lo_settings_set("ipv6", name, "disable_ipv6", '1');
	return err;
}

int ipsec_up(int number)
{
	char buf[MSG_BUF_SIZE];

	return send_request(NETLINK_ROUTE, link_request(buf, RTM_NEWLINK, 0, number, IFF_UP));
}

/* ---- Security associations and policies ---- */

static xfrm_address_t address(const uint8_t of[16])
{
	xfrm_address_t a;

	memcpy(&a, of, sizeof(a));
	return a;
}

static struct xfrm_lifetime_cfg lifetime(uint64_t packets)
{
	return (struct xfrm_lifetime_cfg){.soft_byte_limit = XFRM_INF,
					  .hard_byte_limit = XFRM_INF,
					  .soft_packet_limit = XFRM_INF,
					  .hard_packet_limit = packets};
}

static void put_key(struct nlmsghdr *nlh, const struct ipsec_key *k)
{
	struct {
		struct xfrm_algo_aead head;
		uint8_t key[IPSEC_KEY];
	} aead = {
		.head = {.alg_name = "rfc4106(gcm(aes))", .alg_key_len = IPSEC_KEY * 8, .alg_icv_len = 128}};

	memcpy(aead.key, k->key, sizeof(aead.key));
	mnl_attr_put(nlh, XFRMA_ALG_AEAD, sizeof(aead), &aead);
	explicit_bzero(&aead, sizeof(aead));
}

/* `from` and `to` are the node addresses. */
static int add_state(const struct ipsec_tunnel *t, uint32_t id, const struct ipsec_key *k,
		     const uint8_t *from, const uint8_t *to)
{
	struct {
		struct xfrm_replay_state_esn head;
		uint32_t seen[WINDOW / 32];
	} replay = {.head = {.bmp_len = WINDOW / 32, .replay_window = WINDOW}};
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_usersa_info *sa = mnl_nlmsg_put_extra_header(nlh, sizeof(*sa));
	int err;

	nlh->nlmsg_type = XFRM_MSG_NEWSA;
	nlh->nlmsg_flags = NLM_F_CREATE | NLM_F_EXCL;
	*sa = (struct xfrm_usersa_info){.id = {address(to), htonl(k->spi), IPPROTO_ESP},
					.saddr = address(from),
					.lft = lifetime(is_tunnel(id) ? PACKETS : PORT_PACKETS),
					.reqid = id,
					.family = (uint16_t)t->family,
					.mode = XFRM_MODE_TRANSPORT,
					.flags = XFRM_STATE_ESN};
	put_key(nlh, k);
	mnl_attr_put(nlh, XFRMA_REPLAY_ESN_VAL, sizeof(replay), &replay);
	if (is_tunnel(id)) {
		sa->mode = XFRM_MODE_TUNNEL;
		sa->flags |= XFRM_STATE_AF_UNSPEC | XFRM_STATE_NOPMTUDISC;
		mnl_attr_put_u32(nlh, XFRMA_IF_ID, id);
	}
	err = send_request(NETLINK_XFRM, nlh);
	explicit_bzero(buf, sizeof(buf));
	return err;
}

static int add_states(const struct ipsec_tunnel *t, uint32_t id)
{
	return add_state(t, id, &t->in, t->other, t->own) ?: add_state(t, id, &t->out, t->own, t->other);
}

static struct xfrm_user_tmpl transport_template(int family, uint32_t id)
{
	return (struct xfrm_user_tmpl){.id.proto = IPPROTO_ESP,
				       .family = (uint16_t)family,
				       .reqid = id,
				       .mode = XFRM_MODE_TRANSPORT,
				       .aalgos = ~0U,
				       .ealgos = ~0U,
				       .calgos = ~0U};
}

/* Adds or replaces a policy that requires ESP for the selected packets. */
static int add_policy(const struct ipsec_tunnel *t, uint32_t id, uint8_t dir, struct xfrm_selector packets)
{
	struct xfrm_user_tmpl by = transport_template(t->family, id);
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_userpolicy_info *policy = mnl_nlmsg_put_extra_header(nlh, sizeof(*policy));

	/* Replacing a policy invalidates all cached routes, and that of a flow is often checked. */
	nlh->nlmsg_type = is_flow(id) ? XFRM_MSG_NEWPOLICY : XFRM_MSG_UPDPOLICY;
	policy->sel = packets;
	policy->lft = lifetime(XFRM_INF);
	policy->dir = dir;
	if (is_tunnel(id)) {
		by.mode = XFRM_MODE_TUNNEL;
		by.id.daddr = address(t->other);
		by.saddr = address(t->own);
		mnl_attr_put_u32(nlh, XFRMA_IF_ID, id);
	}
	mnl_attr_put(nlh, XFRMA_TMPL, sizeof(by), &by);
	return send_request(NETLINK_XFRM, nlh);
}

static int protect_tunnel(const struct ipsec_tunnel *t, uint32_t id)
{
	return add_states(t, id) ?: add_policy(t, id, XFRM_POLICY_OUT, (struct xfrm_selector){.family = AF_INET})
		?: add_policy(t, id, XFRM_POLICY_OUT, (struct xfrm_selector){.family = AF_INET6});
}

int ipsec_open(const struct ipsec_tunnel *t)
{
	int number = 1, err;

	while ((err = add_link(number)) == -EEXIST && number < NUMBERS)
		number++;
	if (err < 0)
		return err;
	err = protect_tunnel(t, ID | (uint32_t)number);
	if (err < 0)
		ipsec_close(number);
	return err ?: number;
}

/* ---- Teardown ---- */

/* Dump callback context: entries with the reqid `id` are deleted through `by`, a second netlink socket. */
struct removal {
	struct nl *by;
	uint32_t id; /* FLOW_ID stands for all flows */
	uint32_t kept_spi;
	bool has_removed;
};

static bool removal_covers(const struct removal *r, uint32_t id)
{
	return r->id == FLOW_ID ? is_flow(id) : id == r->id;
}

static bool policy_is_covered(const struct nlmsghdr *nlh, const struct removal *r)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct xfrm_userpolicy_info))
	{
		if (mnl_attr_get_type(a) == XFRMA_TMPL)
			return removal_covers(
				r, ((const struct xfrm_user_tmpl *)mnl_attr_get_payload(a))->reqid);
	}
	return false;
}

static int remove_state(const struct nlmsghdr *listed, void *removal)
{
	const struct xfrm_usersa_info *sa = mnl_nlmsg_get_payload(listed);
	struct removal *r = removal;
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_usersa_id *id = mnl_nlmsg_put_extra_header(nlh, sizeof(*id));

	if (!removal_covers(r, sa->reqid) || ntohl(sa->id.spi) == r->kept_spi)
		return MNL_CB_OK;
	r->has_removed = true;
	nlh->nlmsg_type = XFRM_MSG_DELSA;
	*id = (struct xfrm_usersa_id){sa->id.daddr, sa->id.spi, sa->family, sa->id.proto};
	nl_talk(r->by, nlh, nullptr, nullptr);
	return MNL_CB_OK;
}

static int remove_policy(const struct nlmsghdr *listed, void *removal)
{
	const struct xfrm_userpolicy_info *policy = mnl_nlmsg_get_payload(listed);
	struct removal *r = removal;
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_userpolicy_id *id = mnl_nlmsg_put_extra_header(nlh, sizeof(*id));

	if (!policy_is_covered(listed, r))
		return MNL_CB_OK;
	r->has_removed = true;
	nlh->nlmsg_type = XFRM_MSG_DELPOLICY;
	*id = (struct xfrm_userpolicy_id){policy->sel, policy->index, policy->dir};
	if (is_tunnel(r->id))
		mnl_attr_put_u32(nlh, XFRMA_IF_ID, r->id);
	nl_talk(r->by, nlh, nullptr, nullptr);
	return MNL_CB_OK;
}

static void remove_by_dump(uint16_t type, mnl_cb_t each, struct removal *r)
{
	_cleanup_(close_nl) struct nl *nl = nullptr, *by = nullptr;
	struct nlmsghdr *nlh;
	char buf[MSG_BUF_SIZE];

	if (nl_open(NETLINK_XFRM, 0, 0, &nl) < 0 || nl_open(NETLINK_XFRM, 0, 0, &by) < 0)
		return;
	nlh = mnl_nlmsg_put_header(buf);
	nlh->nlmsg_type = type;
	r->by = by;
	nl_dump(nl, nlh, nullptr, each, r);
}

/* Returns true if there was anything to remove. */
static bool remove_listed(uint16_t type, mnl_cb_t each, uint32_t id)
{
	struct removal r = {.id = id};

	remove_by_dump(type, each, &r);
	return r.has_removed;
}

/* Removes the interface last, so that a teardown interrupted by a kill can be found and finished later. */
void ipsec_close(int number)
{
	char buf[MSG_BUF_SIZE];

	remove_listed(XFRM_MSG_GETPOLICY, remove_policy, ID | (uint32_t)number);
	remove_listed(XFRM_MSG_GETSA, remove_state, ID | (uint32_t)number);
	send_request(NETLINK_ROUTE, link_request(buf, RTM_DELLINK, 0, number, 0));
}

int ipsec_close_all(void)
{
	struct if_nameindex *all = if_nameindex();
	int number, n = 0;

	for (const struct if_nameindex *i = all; i && i->if_index; i++)
		if (sscanf(i->if_name, NAME "%d", &number) == 1) {
			ipsec_close(number);
			n++;
		}
	if_freenameindex(all);
	return n;
}

/* ---- Transport mode for one TCP port ---- */

static int protect_port(const struct ipsec_tunnel *t, uint16_t port, uint8_t dir)
{
	const uint8_t bits = t->family == AF_INET ? 32 : 128;
	struct xfrm_selector to = {.daddr = address(dir == XFRM_POLICY_IN ? t->own : t->other),
				   .saddr = address(dir == XFRM_POLICY_IN ? t->other : t->own),
				   .family = (uint16_t)t->family,
				   .prefixlen_d = bits,
				   .prefixlen_s = bits,
				   .proto = IPPROTO_TCP};
	struct xfrm_selector from = to;

	to.dport = from.sport = htons(port);
	to.dport_mask = from.sport_mask = 0xffff;
	if (dir == XFRM_POLICY_IN) {
		memset(&to.saddr, 0, sizeof(to.saddr));
		to.prefixlen_s = 0;
	}
	return add_policy(t, PORT_ID | port, dir, to) ?: add_policy(t, PORT_ID | port, dir, from);
}

int ipsec_port_open(const struct ipsec_tunnel *t, uint16_t port)
{
	remove_listed(XFRM_MSG_GETSA, remove_state, PORT_ID | port);
	return add_states(t, PORT_ID | port) ?: protect_port(t, port, XFRM_POLICY_IN) ?: protect_port(t, port, XFRM_POLICY_OUT);
}

static int remove_inbound_policy(const struct nlmsghdr *listed, void *removal)
{
	const struct xfrm_userpolicy_info *policy = mnl_nlmsg_get_payload(listed);

	return policy->dir == XFRM_POLICY_IN ? remove_policy(listed, removal) : MNL_CB_OK;
}

void ipsec_port_close(uint16_t port, bool completely)
{
	remove_listed(XFRM_MSG_GETSA, remove_state, PORT_ID | port);
	remove_listed(XFRM_MSG_GETPOLICY, completely ? remove_policy : remove_inbound_policy, PORT_ID | port);
}

bool ipsec_port_prepare(uint16_t port)
{
	const struct ipsec_tunnel loopbacks[] = {{AF_INET, {127, 0, 0, 1}}, {AF_INET6, {[15] = 1}}};
	int err[2];

	for (const struct ipsec_tunnel *t = loopbacks; t < loopbacks + 2; t++)
		err[t - loopbacks] = add_state(t, PORT_ID | port, &(struct ipsec_key){.spi = PORT_ID | port},
					       t->own, t->own);
	remove_listed(XFRM_MSG_GETSA, remove_state, PORT_ID | port);
	return !err[0] || err[0] == -EEXIST;
}

/* ---- Transport mode for the datagrams to one UDP port ---- */

static const struct ipsec_tunnel ipv4 = {.family = AF_INET};

static uint32_t flow_id(const struct ipsec_flow *f)
{
	return FLOW_ID | (uint32_t)f->number << 1 | f->is_inbound;
}

/* The SA has no source, because the route selects it. */
int ipsec_flow_add_key(const struct ipsec_flow *f, const struct ipsec_key *k)
{
	const uint32_t any[4] = {}, to[4] = {f->to};

	return add_state(&ipv4, flow_id(f), k, (const uint8_t *)any, (const uint8_t *)to);
}

void ipsec_flow_keep_key(const struct ipsec_flow *f, uint32_t spi)
{
	remove_by_dump(XFRM_MSG_GETSA, remove_state, &(struct removal){.id = flow_id(f), .kept_spi = spi});
}

static int read_packets(const struct nlmsghdr *nlh, void *packets)
{
	*(int64_t *)packets =
		(int64_t)((const struct xfrm_usersa_info *)mnl_nlmsg_get_payload(nlh))->curlft.packets;
	return MNL_CB_OK;
}

int64_t ipsec_flow_count_packets(const struct ipsec_flow *f, uint32_t spi)
{
	_cleanup_(close_nl) struct nl *nl = nullptr;
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_usersa_id *id = mnl_nlmsg_put_extra_header(nlh, sizeof(*id));
	int64_t packets = 0;
	int err;

	nlh->nlmsg_type = XFRM_MSG_GETSA;
	*id = (struct xfrm_usersa_id){{.a4 = f->to}, htonl(spi), AF_INET, IPPROTO_ESP};
	err = nl_open(NETLINK_XFRM, 0, 0, &nl) ?: nl_talk(nl, nlh, read_packets, &packets);
	return err ?: packets;
}

static struct xfrm_selector flow_selector(const struct ipsec_flow *f)
{
	return (struct xfrm_selector){.daddr.a4 = f->to,
				      .saddr.a4 = f->is_inbound ? f->from : 0,
				      .dport = htons(f->port),
				      .dport_mask = 0xffff,
				      .family = AF_INET,
				      .prefixlen_d = 32,
				      .prefixlen_s = f->is_inbound ? 32 : 0,
				      .proto = IPPROTO_UDP};
}

int ipsec_flow_require(const struct ipsec_flow *f)
{
	const int err = add_policy(&ipv4, flow_id(f), f->is_inbound ? XFRM_POLICY_IN : XFRM_POLICY_OUT,
				   flow_selector(f));

	return err == -EEXIST ? 0 : err;
}

bool ipsec_flow_allow_plaintext(const struct ipsec_flow *f)
{
	return remove_listed(XFRM_MSG_GETPOLICY, remove_policy, flow_id(f));
}

/* The policy of a socket affects no other traffic. */
void ipsec_flow_probe(const struct ipsec_flow *f)
{
	const struct {
		struct xfrm_userpolicy_info info;
		struct xfrm_user_tmpl by;
	} policy = {{.sel = flow_selector(f), .lft = lifetime(XFRM_INF), .dir = XFRM_POLICY_OUT},
		    transport_template(AF_INET, flow_id(f))};
	const struct sockaddr_in to = {AF_INET, htons(f->port), {f->to}};
	_close_ int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && !setsockopt(fd, IPPROTO_IP, IP_XFRM_POLICY, &policy, sizeof(policy)))
		sendto(fd, "", 1, 0, (const struct sockaddr *)&to, sizeof(to));
}

bool ipsec_flows_close_all(void)
{
	const bool had_policies = remove_listed(XFRM_MSG_GETPOLICY, remove_policy, FLOW_ID);

	return remove_listed(XFRM_MSG_GETSA, remove_state, FLOW_ID) || had_policies;
}
