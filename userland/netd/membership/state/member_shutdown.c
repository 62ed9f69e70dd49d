// SPDX-License-Identifier: GPL-2.0
#include "member_shutdown.h"

#include <stdio.h>
#include <string.h>

#define OFF	  "0"
#define TAGS_MAX  16
#define TAG_LEN	  7 /* six hexadecimal digits and an enum tag_kind */
#define MARK_SIZE (TAGS_MAX * TAG_LEN + 1)

enum tag_kind {
	TAG_BOOT = ';',
	TAG_INCARNATION = ',', /* only in marks that release 0.4 has stored */
};

/* The upper 48 bits of an incarnation are derived from the boot ID. */
static void format_tag(char *to, const struct node_info *info, enum tag_kind kind)
{
	const uint64_t id = kind == TAG_BOOT ? info->incarnation >> 16 : info->incarnation;

	snprintf(to, TAG_LEN + 1, "%06x%c", (unsigned int)(id & 0xffffff), kind);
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
static bool is_running(const struct node_info *info)
{
	return info->state == NODE_UP && !(info->flags & NODE_WITNESS);
}

static void add_node(void *arg, const struct member_node_status *node)
{
	char *mark = arg;

	if (is_running(node->info) && strlen(mark) + TAG_LEN < MARK_SIZE)
		format_tag(strchr(mark, '\0'), node->info, TAG_BOOT);
}

void member_set_cluster_shutdown(struct member *m, bool on, struct json_t *note, member_done_fn *done,
				 void *arg)
{
	char mark[MARK_SIZE] = "";

	member_for_each_node(m, add_node, mark);
	member_set_with_note(m, MEMBER_SHUTDOWN_KEY, on ? *mark ? mark : "-" : OFF, note, done, arg);
}

bool member_should_clear_cluster_shutdown(struct member *m)
{
	char mark[MARK_SIZE], tag[TAG_LEN + 1];
	const struct kddm_object *obj;
	size_t listed, unchanged = 0;
	bool old_is_up = false, new_is_up = false;

	if (!read_mark(m, mark))
		return false;
	kddm_for_each(kddm_find_set_by_id(member_get_replicated_tables(m), NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		format_tag(tag, info, strchr(mark, TAG_BOOT) ? TAG_BOOT : TAG_INCARNATION);
		unchanged += strstr(mark, tag) != nullptr;
		old_is_up |= is_running(info) && strstr(mark, tag);
		new_is_up |= is_running(info) && !strstr(mark, tag);
	}
	listed = strlen(mark) / TAG_LEN;
	/* If the list is incomplete, other nodes may still be about to power off. */
	return 2 * unchanged < listed ||
	       (new_is_up && !old_is_up && (listed < TAGS_MAX || unchanged < listed));
}
