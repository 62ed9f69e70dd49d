// SPDX-License-Identifier: GPL-2.0
#include "conns.h"

#include <linux/genetlink.h>
#include <ssi/core.h>

#include "genl.h"

struct abilities {
	int format;
	bool prepared;
};

static int take_attr(const struct nlattr *a, void *arg)
{
	struct abilities *to = arg;

	if (mnl_attr_get_type(a) == SSI_CORE_A_FORMAT && mnl_attr_validate(a, MNL_TYPE_U32) == 0)
		to->format = (int)mnl_attr_get_u32(a);
	to->prepared |= mnl_attr_get_type(a) == SSI_CORE_A_PREPARED;
	return MNL_CB_OK;
}

static int take_reply(const struct nlmsghdr *nlh, void *to)
{
	return mnl_attr_parse(nlh, sizeof(struct genlmsghdr), take_attr, to);
}

static struct abilities ask_module(void)
{
	struct abilities is = {0};
	struct genl *g;

	if (genl_open(SSI_CORE_FAMILY, SSI_CORE_VERSION, &g) < 0)
		return is;
	if (genl_talk(g, genl_message(g, SSI_CORE_CMD_FORMAT, 0), take_reply, &is) < 0)
		is = (struct abilities){0};
	genl_close(g);
	return is;
}

int conns_format(void)
{
	return ask_module().format;
}

bool conns_take_prepared(void)
{
	return ask_module().prepared;
}
