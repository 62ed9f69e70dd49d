// SPDX-License-Identifier: GPL-2.0
/* Reads the TCP bypass counters of the dynstream module. */
#include "explain_local.h"

#include <linux/genetlink.h>
#include <ssi/dynstream.h>
#include <stdio.h>
#include <unistd.h>

#include "userland/lib/kernel/net/genl.h"

static const struct {
	const char *word, *help;
} ways[SSI_DYNSTREAM_WAYS] = {
#define WAY(name, word, help) {word, help},
	SSI_DYNSTREAM_WAY_LIST(WAY)
#undef WAY
};

static int parse_count(const struct nlattr *a, void *counts)
{
	const unsigned int way = mnl_attr_get_type(a) - 1u;

	if (way < SSI_DYNSTREAM_WAYS && mnl_attr_validate(a, MNL_TYPE_U64) == 0)
		((uint64_t *)counts)[way] = mnl_attr_get_u64(a);
	return MNL_CB_OK;
}

static int parse_counts(const struct nlattr *a, void *counts)
{
	return mnl_attr_get_type(a) == SSI_DYNSTREAM_A_COUNTS ? mnl_attr_parse_nested(a, parse_count, counts)
							      : MNL_CB_OK;
}

static int parse_reply(const struct nlmsghdr *nlh, void *counts)
{
	return mnl_attr_parse(nlh, GENL_HDRLEN, parse_counts, counts);
}

/* Check sysfs first, because resolving the generic netlink family would autoload the module. */
static bool read_counts(uint64_t counts[SSI_DYNSTREAM_WAYS])
{
	struct genl *g;
	int err;

	if (access("/sys/module/" SSI_DYNSTREAM_FAMILY, F_OK) ||
	    genl_open(SSI_DYNSTREAM_FAMILY, SSI_DYNSTREAM_VERSION, &g) < 0)
		return false;
	err = genl_talk(g, genl_message(g, SSI_DYNSTREAM_CMD_GET, 0), parse_reply, counts);
	genl_close(g);
	return err >= 0;
}

json_t *explain_local(const char *node)
{
	uint64_t counts[SSI_DYNSTREAM_WAYS] = {0}, plain = 0;
	int most = SSI_DYNSTREAM_SHORT + 1;
	char why[160] = "";
	json_t *writes;

	if (!read_counts(counts))
		return nullptr;
	for (int way = most; way < SSI_DYNSTREAM_WAYS; way++) {
		plain += counts[way];
		if (counts[way] > counts[most])
			most = way;
	}
	if (!plain && !counts[SSI_DYNSTREAM_SHORT])
		return nullptr;
	if (plain)
		snprintf(why, sizeof(why), ", mostly because %s", ways[most].help);
	writes = json_object();
	for (int way = 0; way < SSI_DYNSTREAM_WAYS; way++)
		json_object_set_new(writes, ways[way].word, json_integer((json_int_t)counts[way]));
	return json_pack("{ss,sb,so,ss,so}", "what", "local-tcp", "ok", true, "text",
			 json_sprintf("since dynstream was loaded on %s, %llu writes between its "
				      "applications %s and %llu went through TCP%s",
				      node, (unsigned long long)counts[SSI_DYNSTREAM_SHORT],
				      ways[SSI_DYNSTREAM_SHORT].help, (unsigned long long)plain, why),
			 "remedy", "", "writes", writes);
}
