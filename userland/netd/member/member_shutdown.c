// SPDX-License-Identifier: GPL-2.0
#include "member_shutdown.h"

#include <stdio.h>
#include <string.h>

#define OFF	  "0"
#define TAGS_MAX  16
#define TAG_LEN	  7 /* the last six hexadecimal digits of an incarnation, and a comma */
#define MARK_SIZE (TAGS_MAX * TAG_LEN + 1)

static void format_tag(char *to, const struct node_info *info)
{
	snprintf(to, TAG_LEN + 1, "%06x,", (unsigned int)(info->incarnation & 0xffffff));
}

static bool read_mark(struct member *m, char mark[MARK_SIZE])
{
	return member_get_setting(m, MEMBER_SHUTDOWN_KEY, mark, MARK_SIZE) && strcmp(mark, OFF);
}

bool member_cluster_is_shut_down(struct member *m)
{
	char mark[MARK_SIZE];

	return read_mark(m, mark);
}

/* A witness is not powered off, so it says nothing about a boot. */
static void add_node(void *mark, const struct member_node_status *node)
{
	if (node->info->state == NODE_UP && !(node->info->flags & NODE_WITNESS) &&
	    strlen(mark) + TAG_LEN < MARK_SIZE)
		format_tag(strchr(mark, '\0'), node->info);
}

void member_set_cluster_shutdown(struct member *m, bool on, member_done_fn *done, void *arg)
{
	char mark[MARK_SIZE] = "";

	member_for_each_node(m, add_node, mark);
	member_set_setting(m, MEMBER_SHUTDOWN_KEY, on ? *mark ? mark : "-" : OFF, done, arg);
}

bool member_should_clear_cluster_shutdown(struct member *m)
{
	char mark[MARK_SIZE], tag[TAG_LEN + 1];
	const struct kddm_object *obj;
	size_t listed, unchanged = 0;
	bool any_is_up = false;

	if (!read_mark(m, mark))
		return false;
	kddm_for_each(kddm_find_set_by_id(member_get_replicated_tables(m), NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		format_tag(tag, info);
		unchanged += strstr(mark, tag) != NULL;
		any_is_up |= strstr(mark, tag) && info->state == NODE_UP;
	}
	listed = strlen(mark) / TAG_LEN;
	/* If the list is incomplete, other nodes may still be about to power off. */
	return 2 * unchanged < listed || (!any_is_up && (listed < TAGS_MAX || unchanged < listed));
}
