// SPDX-License-Identifier: GPL-2.0
/* Chooses the nodes for new copies. */
#include <sys/stat.h>

#include "userland/lib/kernel/storage/disk_progress.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/tables/records/service_table.h"
#include "volumes_int.h"

#define CONSIDER_MS 2000

/* ---- probes ---- */

struct probe {
	struct netd *netd;
	struct peer_call *call;
	json_int_t bytes;
	uint32_t sector;
	char device[sizeof(((struct volume_order *)0)->device)];
};

json_t *volumes_build_space_probe_request(const char *name, const struct volume_table_record *v,
					  const char *device, const char *from)
{
	return ENCODE(room_request, .volume = name, .id = v->id, .bytes = v->bytes, .device = device,
		      .from = from, .sector = v->sector_bytes);
}

static bool has_volatile_cache(const char *device)
{
	struct stat st;

	return stat(device, &st) == 0 && S_ISBLK(st.st_mode) && !disk_is_write_through(st.st_rdev);
}

static void on_probed(void *arg, const struct spawn_result *result)
{
	_free_ struct probe *p = arg;
	char *rest;
	const json_int_t room = strtoll(result->output, &rest, 10);
	const uint32_t sector = (uint32_t)strtoul(rest, nullptr, 10);

	if (!p->netd->apps)
		return;
	if (result->failure)
		peer_call_send_reply(p->call,
				     answer_error("see `netctl volumes`, and run `netctl check` on that node",
						  "%s", volume_helper_error_text(result)));
	else if (room < p->bytes)
		peer_call_send_reply(p->call,
				     answer_error("free space in " VOLUME_STATE_DIR
						  ", enlarge the block device, or use a smaller size",
						  "there is room for only %lld of %lld MiB", room >> 20,
						  p->bytes >> 20));
	else if (sector && p->sector &&
		 sector != p->sector) /* one disk would reject the other's direct writes */
		peer_call_send_reply(
			p->call,
			answer_error("use disks with the same logical sector size; see `lsblk -t`",
				     "the disk has sectors of %u bytes, but the other copy has sectors of %u",
				     sector, p->sector));
	else
		peer_call_send_reply(p->call, ENCODE(room_reply, .room = room, .sector = sector,
						     .caches = has_volatile_cache(p->device)));
}

static void peer_probe(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct room_request args = DECODE(room_request, request);
	const struct volume_table_record *v =
		volume_record_of_object(volume_find(&((struct netd *)arg)->sets, args.volume));
	struct volume_order order = {.step = VOLUME_PROBE, .id = args.id};
	struct probe *p = must(malloc(sizeof(*p)));
	const struct spawn_options how = {
		.output = SPAWN_CAPTURE, .limit_ms = VOLUME_PROBE_MS, .done = on_probed, .arg = p};

	*p = (struct probe){arg, call, (json_int_t)args.bytes, args.sector};
	/* A stored volume may have copies with different sector sizes, and must still be able to grow. */
	if (v && volume_copy_on_node(v, member_own_node_number(p->netd->member)))
		p->sector = 0;
	snprintf(order.name, sizeof(order.name), "%s", args.volume ?: "");
	snprintf(order.device, sizeof(order.device), "%s", args.device ?: "");
	strcpy(p->device, order.device);
	snprintf(order.from, sizeof(order.from), "%s", args.from ?: "");
	if (volume_spawn_helper(p->netd, &order, how, nullptr) < 0)
		on_probed(p, &(struct spawn_result){.failure = "cannot be started", .output = (char[]){""}});
}

/* ---- the rules of the volume's user ---- */

/* Returns false if neither an application nor a service uses the volume. */
static bool find_user(struct netd *n, const char *name, const struct volume_table_record *v,
		      char user[APP_NAME_MAX], struct app_rules *rules)
{
	json_auto_t *kept = nullptr;
	struct app_record app;

	if (volume_node_of_using_app(&n->sets, v) &&
	    tables_read_app_record(&n->sets, v->app, &app, nullptr) && !(app.flags & APP_SERVICE)) {
		strcpy(user, v->app);
		*rules = app.rules;
		return true;
	}
	if (!service_find_name_by_volume(&n->sets, name, user))
		return false;
	kept = service_state_table_get(&n->sets, user);
	*rules = ((const struct service_record *)service_find(&n->sets, user)->value)->rules;
	app_rules_parse(json_object_get(kept, "rules"), rules);
	return true;
}

enum rules_verdict volume_check_app_placement_on_node(struct netd *n, const char *name,
						      const struct volume_table_record *v, uint32_t node)
{
	char user[APP_NAME_MAX];
	struct app_rules rules;

	return node && find_user(n, name, v, user, &rules)
		       ? placement_rules_check_node(n, user, &rules, RULES_START, node, 0)
		       : RULES_ALLOW;
}

static bool has_sector_size(json_t *answer, uint32_t bytes)
{
	return !bytes || (DECODE(room_reply, answer).sector ?: bytes) == bytes;
}

/*
 * A node that only --apart excludes is the last resort, because the other application can leave it. A node with an
 * untested driver precedes only that one. The others are ranked by their room.
 */
static json_int_t worth_of(struct netd *n, uint32_t node, enum rules_verdict verdict, json_int_t room)
{
	if (!room || verdict != RULES_ALLOW)
		return room && verdict == RULES_NOT_APART;
	return volume_driver_is_untested(n, node) ? 2 : room;
}

uint32_t volume_best_node_for_new_copy(struct netd *n, const char *name, const struct volume_table_record *v,
				       json_t *answers)
{
	json_int_t most = 0;
	uint32_t best = 0;
	const char *node_name;
	json_t *answer;

	json_object_foreach(answers, node_name, answer)
	{
		const uint32_t node = member_find_node_by_name(n->member, node_name);
		const enum rules_verdict verdict = volume_check_app_placement_on_node(n, name, v, node);
		const json_int_t room = (json_int_t)DECODE(room_reply, answer).room;
		const json_int_t worth = worth_of(n, node, verdict, room);

		if (worth > most && has_sector_size(answer, v->sector_bytes) &&
		    !volume_copy_on_node(v, node) && !member_node_is_drained(n->member, node)) {
			most = worth;
			best = node;
		}
	}
	return best;
}

/* ---- replacing a mirror ---- */

static const struct node_info *info_of(struct netd *n, uint32_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);

	return info && info->state != NODE_LEFT ? info : nullptr;
}

static bool needs_new_mirror(struct volume_local_copy *l, const struct volume_table_record *v)
{
	struct netd *n = l->netd;
	const uint64_t delay_ms = member_get_setting_uint(n->member, "volume_repair_ms");
	const struct node_info *mirror = info_of(n, v->mirror.node);
	/* An error stays while a step keeps failing, such as a growth or the release of a former owner's mount. */
	const bool mirror_works = volume_copy_is_usable(n, &v->mirror) && !*v->mirror.report.error;

	l->unmirrored_ms = mirror_works ? 0 : l->unmirrored_ms ?: uv_now(n->loop);
	if (volume_record_predates_recovery(n, v) || v->copies < 2 || v->next.node ||
	    volume_must_keep_mirror(v) || !volume_copy_is_usable(n, &v->owner))
		return false;
	if (volume_check_app_placement_on_node(n, l->name, v, v->mirror.node) == RULES_OTHER_NODES)
		return true;
	if (v->phase != VOLUME_ALONE || mirror_works)
		return false;
	return !mirror || (delay_ms && uv_now(n->loop) - l->unmirrored_ms >= delay_ms);
}

static void on_surveyed(void *arg, json_t *answers)
{
	struct volume_local_copy *l = arg;
	const struct kddm_object *obj = l->netd->apps ? volume_find_record_of_local_copy(l) : nullptr;
	struct volume_table_record v;

	if (!obj || !needs_new_mirror(l, volume_record_of_object(obj)))
		return;
	v = *volume_record_of_object(obj);
	v.next.node = volume_best_node_for_new_copy(l->netd, l->name, &v, answers);
	if (!v.next.node)
		return;
	l->unmirrored_ms = 0;
	volume_submit_record_change(l->netd, obj, &v, nullptr, nullptr);
}

void volume_replace_unusable_mirror(struct volume_local_copy *l, const struct volume_table_record *v)
{
	struct netd *n = l->netd;
	json_auto_t *request = nullptr;

	if (uv_now(n->loop) < l->survey_ms)
		return;
	l->survey_ms = uv_now(n->loop) + CONSIDER_MS;
	if (!needs_new_mirror(l, v))
		return;
	l->survey_ms = uv_now(n->loop) + VOLUME_PROBE_MS;
	request = volumes_build_space_probe_request(l->name, v, "", "");
	datapath_ask(n->datapath, 0, VOLUME_PROBE_OP, request, VOLUME_PROBE_MS, on_surveyed, l);
}

void volume_skip_erase_on_departed_nodes(struct netd *n)
{
	const struct kddm_object *obj;

	if (!member_is_leader(n->member))
		return;
	kddm_for_each(n->sets.volumes, obj)
	{
		for (int i = 0; i < VOLUME_FORMER_MAX && volume_record_of_object(obj)->former[i]; i++) {
			struct volume_table_record v = *volume_record_of_object(obj);

			if (!info_of(n, v.former[i]) && volume_clear_pending_erase(&v, v.former[i])) {
				volume_submit_record_change(n, obj, &v, nullptr, nullptr);
				return;
			}
		}
	}
}

int volume_space_probe_handler_register(struct netd *n)
{
	return peer_register_call_handler(n->peers, VOLUME_PROBE_OP, peer_probe, n);
}
