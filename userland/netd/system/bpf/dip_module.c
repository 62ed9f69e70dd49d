// SPDX-License-Identifier: GPL-2.0
/* Generic netlink requests to the dip module. They are rare, so each opens its own socket. */
#include "dip_module.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bpf/libbpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/kernel/net/nl.h"

#define TRACES_BYTES (2 << 20) /* holds a few thousand traces between two reads */

static void close_genl(struct genl **g)
{
	genl_close(*g);
}

bool dip_module_is_loaded(void)
{
	return !access("/sys/module/" SSI_DIP_FAMILY, F_OK);
}

int dip_module_load(void)
{
	_cleanup_(close_genl) struct genl *g = nullptr;

	return genl_open(SSI_DIP_FAMILY, SSI_DIP_VERSION, &g);
}

/* Returns the message's attribute of this type, or NULL. */
static const struct nlattr *attr_of(const struct nlmsghdr *nlh, uint16_t type)
{
	const struct nlattr *attr;

	mnl_attr_for_each(attr, nlh, sizeof(struct genlmsghdr))
	{
		if (mnl_attr_get_type(attr) == type)
			return attr;
	}
	return nullptr;
}

/* ---- hooks ---- */

static void put_maps(struct nlmsghdr *nlh, const struct dip *skel)
{
	const struct bpf_map *const maps[SSI_DIP_A_MAX + 1] = {
		[SSI_DIP_A_CONF] = skel->maps.bss_conf,
		[SSI_DIP_A_PORTS] = skel->maps.bss_ports,
		[SSI_DIP_A_FLOWS] = skel->maps.bss_flows,
		[SSI_DIP_A_GROUPS] = skel->maps.bss_groups,
		[SSI_DIP_A_WANTS] = skel->maps.bss_wants,
		[SSI_DIP_A_STATS] = skel->maps.dip_stats,
		[SSI_DIP_A_PORT_STATS] = skel->maps.dip_port_stats,
		[SSI_DIP_A_ASKED] = skel->maps.dip_asked,
		[SSI_DIP_A_PENDING] = skel->maps.dip_pending,
		[SSI_DIP_A_EXPECTS] = skel->maps.bss,
	};

	for (int which = SSI_DIP_A_FIRST_MAP; which <= SSI_DIP_A_MAX; which++)
		mnl_attr_put_u32(nlh, which, (uint32_t)bpf_map__fd(maps[which]));
	mnl_attr_put_u32(nlh, SSI_DIP_A_EXPECTS_AT, offsetof(struct dip__bss, dip_pending_any));
}

static int on_attach_reply(const struct nlmsghdr *nlh, void *arg)
{
	struct dip_bpf *d = arg;

	d->pending_conns &= attr_of(nlh, SSI_DIP_A_PENDING_BEGIN) != nullptr;
	return MNL_CB_OK;
}

int dip_module_attach_device(struct dip_bpf *d, int ifindex, enum ssi_dip_role role)
{
	_cleanup_(close_genl) struct genl *g = nullptr;
	int err = genl_open(SSI_DIP_FAMILY, SSI_DIP_VERSION, &g);
	struct nlmsghdr *nlh;

	if (err)
		return dip_bpf_set_last_error(err, "the module dip");
	nlh = genl_message(g, SSI_DIP_CMD_ATTACH, 0);
	mnl_attr_put_u32(nlh, SSI_DIP_A_IFINDEX, (uint32_t)ifindex);
	mnl_attr_put_u8(nlh, SSI_DIP_A_ROLE, role);
	put_maps(nlh, d->skel);
	err = genl_talk(g, nlh, on_attach_reply, d);
	if (err == -EPROTO)
		return dip_fail(err, "the loaded dip module is from another release (%s)", genl_why(g));
	return err ? dip_fail(err, "the module dip: %s", *genl_why(g) ? genl_why(g) : strerror(-err)) : 0;
}

int dip_module_detach_device(int ifindex)
{
	_cleanup_(close_genl) struct genl *g = nullptr;
	struct nlmsghdr *nlh;
	int err;

	if (!dip_module_is_loaded())
		return 0;
	err = genl_open(SSI_DIP_FAMILY, SSI_DIP_VERSION, &g);
	if (err)
		return err;
	nlh = genl_message(g, SSI_DIP_CMD_DETACH, 0);
	if (ifindex)
		mnl_attr_put_u32(nlh, SSI_DIP_A_IFINDEX, (uint32_t)ifindex);
	return genl_talk(g, nlh, nullptr, nullptr);
}

struct devices {
	enum ssi_dip_role role;
	int *ifindex, n, max;
};

static int device(const struct nlmsghdr *nlh, void *arg)
{
	const struct nlattr *ifindex = attr_of(nlh, SSI_DIP_A_IFINDEX), *role = attr_of(nlh, SSI_DIP_A_ROLE);
	struct devices *d = arg;

	if (ifindex && role && mnl_attr_get_u8(role) == d->role && d->n < d->max)
		d->ifindex[d->n++] = (int)mnl_attr_get_u32(ifindex);
	return MNL_CB_OK;
}

int dip_module_list_attached_devices(enum ssi_dip_role role, int *ifindex, int max)
{
	struct devices d = {.role = role, .ifindex = ifindex, .max = max};
	_cleanup_(close_genl) struct genl *g = nullptr;
	int err;

	if (!dip_module_is_loaded())
		return 0;
	err = genl_open(SSI_DIP_FAMILY, SSI_DIP_VERSION, &g);
	err = err ?: genl_talk(g, genl_message(g, SSI_DIP_CMD_GET, NLM_F_DUMP), device, &d);
	return err ?: d.n;
}

/* ---- traces ---- */

/* The family has one multicast group. */
static int family_group(const struct nlmsghdr *nlh, void *arg)
{
	const struct nlattr *groups = attr_of(nlh, CTRL_ATTR_MCAST_GROUPS), *group, *attr;

	if (!groups)
		return MNL_CB_OK;
	group = mnl_attr_get_payload(groups);
	mnl_attr_for_each_nested(attr, group)
	{
		if (mnl_attr_get_type(attr) == CTRL_ATTR_MCAST_GRP_ID)
			*(uint32_t *)arg = mnl_attr_get_u32(attr);
	}
	return MNL_CB_OK;
}

static int listen_to_traces(struct nl *nl)
{
	alignas(struct nlmsghdr) char request[128];
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(request);
	struct genlmsghdr *genl = mnl_nlmsg_put_extra_header(nlh, sizeof(*genl));
	int bytes = TRACES_BYTES, err;
	uint32_t group = 0;

	nlh->nlmsg_type = GENL_ID_CTRL;
	nlh->nlmsg_flags = NLM_F_REQUEST;
	genl->cmd = CTRL_CMD_GETFAMILY;
	mnl_attr_put_strz(nlh, CTRL_ATTR_FAMILY_NAME, SSI_DIP_FAMILY);
	err = nl_talk(nl, nlh, family_group, &group);
	if (err)
		return err;
	setsockopt(mnl_socket_get_fd(nl->sock), SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes));
	return mnl_socket_setsockopt(nl->sock, NETLINK_ADD_MEMBERSHIP, &group, sizeof(group)) ? -errno : 0;
}

struct listener {
	int (*fn)(void *arg, void *trace, size_t size);
	void *arg;
};

static int on_trace(const struct nlmsghdr *nlh, void *arg)
{
	const struct nlattr *attr = attr_of(nlh, SSI_DIP_A_TRACE);
	const struct listener *l = arg;
	struct dip_trace trace; /* copied because netlink attributes are only 4-byte aligned */

	if (attr && mnl_attr_get_payload_len(attr) >= sizeof(trace)) {
		memcpy(&trace, mnl_attr_get_payload(attr), sizeof(trace));
		l->fn(l->arg, &trace, sizeof(trace));
	}
	return MNL_CB_OK;
}

void dip_module_read_trace_events(struct nl **traces, int (*fn)(void *arg, void *trace, size_t size),
				  void *arg)
{
	struct listener l = {fn, arg};
	int err = 0;

	if (!*traces && dip_module_is_loaded() && !nl_open(NETLINK_GENERIC, 0, 0, traces) &&
	    listen_to_traces(*traces))
		nl_close(take_ptr(*traces));
	/* Read at most one socket buffer's worth, so that a flood of traces cannot block the caller. */
	for (size_t n = 0; *traces && (!err || err == -ENOBUFS) && n < TRACES_BYTES / 256; n++)
		err = nl_read(*traces, on_trace, &l);
}
