// SPDX-License-Identifier: GPL-2.0
/*
 * Tells the cluster that this node's DRBD is not the tested one. The entry "drbd/NODE" of `conf` holds the first
 * line of /proc/drbd, or "-" for the tested driver. A cluster without volumes neither looks nor warns.
 */
#include "userland/lib/kernel/storage/drbd_driver.h"
#include "volumes_int.h"

#define KEY "drbd/%u"

static bool writing;

static struct drbd_driver published_driver(struct netd *n, uint32_t node)
{
	char key[32], line[DRBD_DRIVER_LINE_SIZE];

	snprintf(key, sizeof(key), KEY, node);
	return drbd_driver_parse(
		member_get_setting(n->member, key, line, sizeof(line)) && strcmp(line, "-") ? line : "");
}

/* The next beat repeats a write that has failed. */
static void on_written(void *arg, const struct member_error *error)
{
	writing = false;
}

void volume_publish_driver(struct netd *n)
{
	const uint32_t self = member_own_node_number(n->member);
	struct drbd_driver driver;
	const char *line;
	char key[32];

	if (writing || !kddm_count_objects(n->sets.volumes) ||
	    member_get_own_status(n->member) != MEMBER_LIVE)
		return;
	driver = drbd_driver_read();
	line = driver.kind == DRBD_DRIVER_TESTED ? "" : driver.line;
	if (!strcmp(line, published_driver(n, self).line))
		return;
	snprintf(key, sizeof(key), KEY, self);
	writing = true;
	member_set_setting(n->member, key, *line ? line : "-", on_written, nullptr);
}

bool volume_driver_is_untested(struct netd *n, uint32_t node)
{
	return published_driver(n, node).kind == DRBD_DRIVER_UNTESTED;
}

/* A node with an incompatible driver gets no copy, so it matters only if it already has one. */
static bool affects_volumes(struct netd *n, uint32_t node, enum drbd_driver_kind kind)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.volumes, obj)
	{
		if (kind == DRBD_DRIVER_UNTESTED || (kind == DRBD_DRIVER_INCOMPATIBLE &&
						     volume_copy_on_node(volume_record_of_object(obj), node)))
			return true;
	}
	return false;
}

json_t *volumes_list_untested_drivers(struct netd *n)
{
	const struct kddm_object *obj;
	json_t *list = json_array();

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;
		const struct drbd_driver driver = published_driver(n, info->number);

		if (info->state == NODE_UP && affects_volumes(n, info->number, driver.kind))
			json_array_append_new(list, json_pack("{ss ss sb}", "node", info->name, "driver",
							      driver.line, "usable",
							      driver.kind == DRBD_DRIVER_UNTESTED));
	}
	return list;
}

void volume_append_driver_warnings(struct netd *n, json_t *problems)
{
	json_auto_t *rows = volumes_list_untested_drivers(n);
	char text[DRBD_DRIVER_WARNING_SIZE];
	json_t *row;
	size_t i;

	json_array_foreach(rows, i, row)
	{
		drbd_driver_warning(field_text(row, "node"), field_text(row, "driver"), text);
		json_array_append_new(problems, json_pack("{ss ss ss}", "severity", "warning", "problem",
							  text, "remedy", DRBD_DRIVER_REMEDY));
	}
}
