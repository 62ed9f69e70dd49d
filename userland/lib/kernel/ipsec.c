// SPDX-License-Identifier: GPL-2.0
/*
 * Creates and removes IPsec tunnels; see ipsec.h. The SAs and policies of a tunnel are identified by the
 * if_id of its xfrm interface.
 */
#include "ipsec.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdbool.h>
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
#define WINDOW	     1024	  /* replay window, in packets */
#define PACKETS	     (1ULL << 32) /* hard packet limit per key; the SA then expires */
#define MSG_BUF_SIZE 1024

static void close_nl(struct nl **nl)
{
	nl_close(*nl);
}

static int send_request(int bus, struct nlmsghdr *nlh)
{
	_cleanup_(close_nl) struct nl *nl = NULL;

	return nl_open(bus, 0, 0, &nl) ?: nl_talk(nl, nlh, NULL, NULL);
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
static int add_state(const struct ipsec_tunnel *t, int number, const struct ipsec_key *k, const uint8_t *from,
		     const uint8_t *to)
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
					.lft = lifetime(PACKETS),
					.reqid = ID | (uint32_t)number,
					.family = (uint16_t)t->family,
					.mode = XFRM_MODE_TUNNEL,
					.flags = XFRM_STATE_ESN | XFRM_STATE_AF_UNSPEC |
						 XFRM_STATE_NOPMTUDISC};
	put_key(nlh, k);
	mnl_attr_put(nlh, XFRMA_REPLAY_ESN_VAL, sizeof(replay), &replay);
	mnl_attr_put_u32(nlh, XFRMA_IF_ID, ID | (uint32_t)number);
	err = send_request(NETLINK_XFRM, nlh);
	explicit_bzero(buf, sizeof(buf));
	return err;
}

/* Adds a policy that encrypts all packets of `family` sent to the interface. */
static int add_policy(const struct ipsec_tunnel *t, int number, uint16_t family)
{
	const struct xfrm_user_tmpl by = {.id = {.daddr = address(t->other), .proto = IPPROTO_ESP},
					  .family = (uint16_t)t->family,
					  .saddr = address(t->own),
					  .reqid = ID | (uint32_t)number,
					  .mode = XFRM_MODE_TUNNEL,
					  .aalgos = ~0U,
					  .ealgos = ~0U,
					  .calgos = ~0U};
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_userpolicy_info *policy = mnl_nlmsg_put_extra_header(nlh, sizeof(*policy));

	nlh->nlmsg_type = XFRM_MSG_NEWPOLICY;
	nlh->nlmsg_flags = NLM_F_CREATE | NLM_F_EXCL;
	policy->sel.family = family;
	policy->lft = lifetime(XFRM_INF);
	policy->dir = XFRM_POLICY_OUT;
	mnl_attr_put(nlh, XFRMA_TMPL, sizeof(by), &by);
	mnl_attr_put_u32(nlh, XFRMA_IF_ID, ID | (uint32_t)number);
	return send_request(NETLINK_XFRM, nlh);
}

int ipsec_open(const struct ipsec_tunnel *t)
{
	int number = 1, err;

	while ((err = add_link(number)) == -EEXIST && number < NUMBERS)
		number++;
	if (err < 0)
		return err;
	err = add_state(t, number, &t->in, t->other, t->own) ?: add_state(t, number, &t->out, t->own, t->other)
	      ?: add_policy(t, number, AF_INET) ?: add_policy(t, number, AF_INET6);
	if (err < 0)
		ipsec_close(number);
	return err ?: number;
}

/* ---- Teardown ---- */

/* Dump callback context: entries with if_id `id` are deleted through `by`, a second netlink socket. */
struct removal {
	struct nl *by;
	uint32_t id;
};

static bool has_id(const struct nlmsghdr *nlh, unsigned int skip, uint32_t id)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, skip) if (mnl_attr_get_type(a) == XFRMA_IF_ID &&
					    mnl_attr_get_u32(a) == id) return true;
	return false;
}

static int remove_state(const struct nlmsghdr *listed, void *removal)
{
	const struct xfrm_usersa_info *sa = mnl_nlmsg_get_payload(listed);
	const struct removal *r = removal;
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_usersa_id *id = mnl_nlmsg_put_extra_header(nlh, sizeof(*id));

	if (!has_id(listed, sizeof(*sa), r->id))
		return MNL_CB_OK;
	nlh->nlmsg_type = XFRM_MSG_DELSA;
	*id = (struct xfrm_usersa_id){sa->id.daddr, sa->id.spi, sa->family, sa->id.proto};
	nl_talk(r->by, nlh, NULL, NULL);
	return MNL_CB_OK;
}

static int remove_policy(const struct nlmsghdr *listed, void *removal)
{
	const struct xfrm_userpolicy_info *policy = mnl_nlmsg_get_payload(listed);
	const struct removal *r = removal;
	char buf[MSG_BUF_SIZE];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct xfrm_userpolicy_id *id = mnl_nlmsg_put_extra_header(nlh, sizeof(*id));

	if (!has_id(listed, sizeof(*policy), r->id))
		return MNL_CB_OK;
	nlh->nlmsg_type = XFRM_MSG_DELPOLICY;
	*id = (struct xfrm_userpolicy_id){policy->sel, policy->index, policy->dir};
	mnl_attr_put_u32(nlh, XFRMA_IF_ID, r->id);
	nl_talk(r->by, nlh, NULL, NULL);
	return MNL_CB_OK;
}

static void remove_listed(uint16_t type, mnl_cb_t each, uint32_t id)
{
	_cleanup_(close_nl) struct nl *nl = NULL, *by = NULL;
	struct nlmsghdr *nlh;
	char buf[MSG_BUF_SIZE];

	if (nl_open(NETLINK_XFRM, 0, 0, &nl) < 0 || nl_open(NETLINK_XFRM, 0, 0, &by) < 0)
		return;
	nlh = mnl_nlmsg_put_header(buf);
	nlh->nlmsg_type = type;
	nl_dump(nl, nlh, NULL, each, &(struct removal){by, id});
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
