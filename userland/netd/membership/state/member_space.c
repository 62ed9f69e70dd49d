// SPDX-License-Identifier: GPL-2.0
#include "member_space.h"

#include <stdio.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/netd/system/loop/beat.h"

#define CHECK_MS 2000
#define KEY	 "disk/%u"

static bool writing;

static bool is_published(struct member *m, uint32_t node)
{
	char key[32], value[8];

	snprintf(key, sizeof(key), KEY, node);
	return member_get_setting(m, key, value, sizeof(value)) && !strcmp(value, "full");
}

bool member_node_disk_is_full(struct member *m, uint32_t node)
{
	return node == member_own_node_number(m) ? member_disk_is_full(m) : is_published(m, node);
}

/* The next check repeats a write that has failed. */
static void on_written(void *arg, const struct member_error *error)
{
	writing = false;
}

static void check_space(void *arg)
{
	struct member *m = arg;
	const bool full = member_disk_is_full(m);
	char key[32];

	if (writing || member_get_own_status(m) != MEMBER_LIVE ||
	    full == is_published(m, member_own_node_number(m)))
		return;
	snprintf(key, sizeof(key), KEY, member_own_node_number(m));
	writing = true;
	member_set_setting(m, key, full ? "full" : "-", on_written, nullptr);
}

void member_space_start(struct member *m)
{
	static struct beat check = {.every_ms = CHECK_MS, .due = check_space};

	check.arg = m;
	beat_start(&check);
}
