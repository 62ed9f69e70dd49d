// SPDX-License-Identifier: GPL-2.0
/* Netlink requests to the dynstream module for this program's cgroup. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "ssi/dynstream.h"
#include "tests/vm/same/same.h"
#include "userland/lib/kernel/net/genl.h"

static struct genl *module;

void module_open(void)
{
	if (genl_open(SSI_DYNSTREAM_FAMILY, SSI_DYNSTREAM_VERSION, &module))
		fprintf(stderr, "same: the dynstream module is not loaded\n"), exit(2);
}

const char *own_group(void)
{
	static char path[600];
	char line[512] = "";
	FILE *f = fopen("/proc/self/cgroup", "re");

	while (f && fgets(line, sizeof(line), f) && strncmp(line, "0::", 3))
		;
	if (f)
		fclose(f);
	line[strcspn(line, "\n")] = '\0';
	snprintf(path, sizeof(path), "/sys/fs/cgroup%s", line + 3);
	return path;
}

unsigned int spin_us;

struct nlmsghdr *group_message(enum ssi_dynstream_cmd cmd)
{
	struct nlmsghdr *nlh = genl_message(module, cmd, 0);
	struct stat st;

	if (stat(own_group(), &st))
		perror(own_group()), exit(2);
	mnl_attr_put_u64(nlh, SSI_DYNSTREAM_A_GROUP, st.st_ino);
	if (cmd == SSI_DYNSTREAM_CMD_ADD)
		mnl_attr_put_u32(nlh, SSI_DYNSTREAM_A_SPIN, spin_us);
	return nlh;
}

int module_talk(struct nlmsghdr *nlh)
{
	return genl_talk(module, nlh, NULL, NULL);
}

void name_group(bool on)
{
	int err = module_talk(group_message(on ? SSI_DYNSTREAM_CMD_ADD : SSI_DYNSTREAM_CMD_REMOVE));

	if (err)
		fprintf(stderr, "same: dynstream request failed: %s %s\n", strerror(-err), genl_why(module)),
			exit(2);
}

static int take_count(const struct nlattr *a, void *arg)
{
	const unsigned int way = mnl_attr_get_type(a) - 1u;

	if (way < SSI_DYNSTREAM_WAYS)
		((uint64_t *)arg)[way] = mnl_attr_get_u64(a);
	return MNL_CB_OK;
}

static int take_counts(const struct nlattr *a, void *arg)
{
	return mnl_attr_get_type(a) == SSI_DYNSTREAM_A_COUNTS ? mnl_attr_parse_nested(a, take_count, arg)
							      : MNL_CB_OK;
}

static int take_message(const struct nlmsghdr *nlh, void *arg)
{
	return mnl_attr_parse(nlh, 4 /* struct genlmsghdr */, take_counts, arg);
}

uint64_t calls_by(enum ssi_dynstream_way way)
{
	uint64_t counts[SSI_DYNSTREAM_WAYS] = {0};

	genl_talk(module, genl_message(module, SSI_DYNSTREAM_CMD_GET, 0), take_message, counts);
	return counts[way];
}

void print_ways(void)
{
#define PRINT(name, word, help) printf("%s %llu\n", word, (unsigned long long)calls_by(SSI_DYNSTREAM_##name));
	SSI_DYNSTREAM_WAY_LIST(PRINT)
}
