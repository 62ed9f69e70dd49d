// SPDX-License-Identifier: GPL-2.0
/* Chooses the nodes for new copies. */
#include <sys/mman.h>
#include <sys/param.h>

#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/host/spawn.h"
#include "userland/netd/member/member_drain.h"
#include "volumes_int.h"

/* ---- probes ---- */

struct probe {
	struct netd *netd;
	struct peer_call *call;
	json_int_t bytes;
};

json_t *volumes_probe_request(const char *name, const struct volume_value *v, const char *device,
			      const char *from)
{
	return json_pack("{ss sI sI ss ss}", "volume", name, "id", (json_int_t)v->id, "bytes",
			 (json_int_t)v->bytes, "device", device, "from", from);
}

static void on_probed(void *arg, const struct spawn_result *result)
{
	_free_ struct probe *p = arg;
	const json_int_t room = strtoll(result->output, NULL, 10);

	if (!p->netd->apps)
		return;
	if (result->failure)
		peer_call_answer(p->call, answer_error(NULL, "%s", volume_failure(result)));
	else if (room < p->bytes)
		peer_call_answer(p->call, answer_error("free space in " VOLUME_STATE_DIR
						       ", enlarge the block device, or use a smaller size",
						       "there is room for only %lld of %lld MiB", room >> 20,
						       p->bytes >> 20));
	else
		peer_call_answer(p->call, json_pack("{sI}", "room", room));
}

static void peer_probe(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct volume_order order = {.step = VOLUME_PROBE, .id = (uint64_t)field_int(request, "id")};
	struct probe *p = must(malloc(sizeof(*p)));
	_close_ int fd = memfd_create("order", MFD_CLOEXEC);
	const struct spawn child = {(char *[]){"ssi-volume", "--order", NULL},
				    .input_fd = fd,
				    .output = SPAWN_CAPTURE,
				    .limit_ms = VOLUME_PROBE_MS,
				    .done = on_probed,
				    .arg = p};

	*p = (struct probe){arg, call, field_int(request, "bytes")};
	field_copy(request, "volume", order.name, sizeof(order.name));
	field_copy(request, "device", order.device, sizeof(order.device));
	field_copy(request, "from", order.from, sizeof(order.from));
	if (write(fd, &order, sizeof(order)) != sizeof(order) || spawn(p->netd->loop, &child, NULL) < 0)
		on_probed(p, &(struct spawn_result){.failure = "cannot be started", .output = (char[]){""}});
}

uint32_t volume_best_node(struct netd *n, const struct volume_value *v, json_t *answers)
{
	struct app_value app = {0};
	json_int_t most = 0;
	uint32_t best = 0;
	const char *name;
	json_t *answer;

	if (volume_user_node(&n->sets, v))
		objects_app(&n->sets, v->app, &app, NULL);
	json_object_foreach(answers, name, answer)
	{
		const uint32_t node = member_find(n->member, name);

		if (field_int(answer, "room") > most && !volume_copy_on(v, node) &&
		    !member_drained(n->member, node) &&
		    app_rules_check(&app.rules, RULES_START, name, false) == RULES_ALLOW) {
			most = field_int(answer, "room");
			best = node;
		}
	}
	return best;
}

/* ---- replacing a mirror ---- */

static const struct node_info *info_of(struct netd *n, uint32_t node)
{
	const struct node_info *info = nodes_get(kddm_set_by_id(n->kddm, NODES_TYPE_ID), node);

	return info && info->state != NODE_LEFT ? info : NULL;
}

static bool needs_repair(struct netd *n, const struct volume_value *v)
{
	const uint64_t delay_ms = member_setting_uint(n->member, "volume_repair_ms");
	const struct node_info *mirror = info_of(n, v->mirror.node);
	/* An error stays while a step keeps failing, such as a growth or the release of a former owner's mount. */
	const bool mirror_works = volume_copy_usable(n, &v->mirror) && !*v->mirror.report.error;

	if (volume_is_doubtful(n, v) || v->copies < 2 || v->phase != VOLUME_ALONE || v->next.node ||
	    !volume_copy_usable(n, &v->owner) || mirror_works)
		return false;
	return !mirror ||
	       (delay_ms && (uint64_t)realtime_ms() >= MAX(v->since_ms, mirror->changed_ms) + delay_ms);
}

static void on_surveyed(void *arg, json_t *answers)
{
	struct volume_local *l = arg;
	const struct kddm_object *obj = l->netd->apps ? volume_record(l) : NULL;
	struct volume_value v;

	if (!obj || !needs_repair(l->netd, volume_of(obj)))
		return;
	v = *volume_of(obj);
	v.next.node = volume_best_node(l->netd, &v, answers);
	if (v.next.node)
		volume_submit(l->netd, obj, &v, NULL, NULL);
}

void volume_repair(struct volume_local *l, const struct volume_value *v)
{
	struct netd *n = l->netd;
	json_auto_t *request = NULL;

	if (!needs_repair(n, v) || (l->surveyed_ms && uv_now(n->loop) - l->surveyed_ms < VOLUME_PROBE_MS))
		return;
	l->surveyed_ms = uv_now(n->loop);
	request = volumes_probe_request(l->name, v, "", "");
	datapath_ask(n->datapath, 0, VOLUME_PROBE_OP, request, VOLUME_PROBE_MS, on_surveyed, l);
}

void volume_forget_left_nodes(struct netd *n)
{
	const struct kddm_object *obj;

	if (!member_is_leader(n->member))
		return;
	kddm_for_each(n->sets.volumes, obj)
	{
		for (int i = 0; i < VOLUME_FORMER_MAX && volume_of(obj)->former[i]; i++) {
			struct volume_value v = *volume_of(obj);

			if (!info_of(n, v.former[i]) && volume_forget(&v, v.former[i])) {
				volume_submit(n, obj, &v, NULL, NULL);
				return;
			}
		}
	}
}

int volume_place_start(struct netd *n)
{
	return peer_handle(n->peers, VOLUME_PROBE_OP, peer_probe, n);
}
