// SPDX-License-Identifier: GPL-2.0
/* Generic netlink client; see genl.h. */
#include "genl.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <stdlib.h>
#include <string.h>

#include "nl.h"

struct genl {
	struct nl *nl;
	uint16_t family;
	uint8_t version;
	uint32_t spoken; /* family version reported by the kernel */
	uint32_t group;	 /* ID of the first multicast group */
	alignas(struct nlmsghdr) char out[GENL_MESSAGE_MAX];
};

static struct nlmsghdr *message(struct genl *g, uint16_t type, uint8_t cmd, uint8_t version, uint16_t flags)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(g->out);
	struct genlmsghdr *genl;

	nlh->nlmsg_type = type;
	nlh->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
	genl = mnl_nlmsg_put_extra_header(nlh, sizeof(*genl));
	genl->cmd = cmd;
	genl->version = version;
	return nlh;
}

struct nlmsghdr *genl_message(struct genl *g, uint8_t cmd, uint16_t flags)
{
	return message(g, g->family, cmd, g->version, flags);
}

int genl_talk(struct genl *g, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg)
{
	return nl_talk(g->nl, nlh, cb, arg);
}

int genl_fd(const struct genl *g)
{
	return mnl_socket_get_fd(g->nl->sock);
}

int genl_send(struct genl *g, struct nlmsghdr *nlh)
{
	return nl_send(g->nl, nlh);
}

int genl_read(struct genl *g, mnl_cb_t cb, void *arg)
{
	return nl_read(g->nl, cb, arg);
}

const char *genl_why(const struct genl *g)
{
	return g->nl->why;
}

int genl_join(struct genl *g)
{
	return mnl_socket_setsockopt(g->nl->sock, NETLINK_ADD_MEMBERSHIP, &g->group, sizeof(g->group)) < 0
		       ? -errno
		       : 0;
}

static int group_attr(const struct nlattr *attr, void *data)
{
	if (mnl_attr_get_type(attr) == CTRL_ATTR_MCAST_GRP_ID)
		((struct genl *)data)->group = mnl_attr_get_u32(attr);
	return MNL_CB_OK;
}

static int family_attr(const struct nlattr *attr, void *data)
{
	struct genl *g = data;

	switch (mnl_attr_get_type(attr)) {
	case CTRL_ATTR_FAMILY_ID:
		g->family = mnl_attr_get_u16(attr);
		break;
	case CTRL_ATTR_MCAST_GROUPS:
		return mnl_attr_parse_nested(mnl_attr_get_payload(attr), group_attr, g);
	case CTRL_ATTR_VERSION:
		g->spoken = mnl_attr_get_u32(attr);
		break;
	}
	return MNL_CB_OK;
}

static int family_cb(const struct nlmsghdr *nlh, void *data)
{
	return mnl_attr_parse(nlh, sizeof(struct genlmsghdr), family_attr, data);
}

static int open_socket(struct genl *g, const char *family)
{
	struct nlmsghdr *nlh;
	int err = nl_open(NETLINK_GENERIC, 0, 0, &g->nl);

	if (err)
		return err;
	nlh = message(g, GENL_ID_CTRL, CTRL_CMD_GETFAMILY, 1, 0);
	mnl_attr_put_strz(nlh, CTRL_ATTR_FAMILY_NAME, family);
	return genl_talk(g, nlh, family_cb, g);
}

int genl_open(const char *family, uint8_t version, struct genl **out)
{
	struct genl *g = calloc(1, sizeof(*g));
	int err;

	if (!g)
		return -ENOMEM;
	g->version = version;
	err = open_socket(g, family);
	if (!err && !g->family)
		err = -ENOENT;
	if (!err && g->spoken != version)
		err = -EPROTONOSUPPORT;
	if (err) {
		genl_close(g);
		return err;
	}
	*out = g;
	return 0;
}

void genl_close(struct genl *g)
{
	if (!g)
		return;
	nl_close(g->nl);
	explicit_bzero(g->out, sizeof(g->out)); /* the last request may have contained a key */
	free(g);
}
