// SPDX-License-Identifier: GPL-2.0
/* The transitions of a record of the table `data`; see data_record.h. */
#include "data_record.h"

#include <stdio.h>
#include <string.h>

/* ---- entries ---- */

static bool is_used(const struct data_dir_node_entry *e)
{
	return e->state || e->incoming || e->old;
}

bool data_record_is_empty(const struct data_dir_record *v)
{
	data_for_each_entry(v, e)
	{
		if (is_used(e))
			return false;
	}
	return true;
}

const struct data_dir_node_entry *data_record_find_current_copy(const struct data_dir_record *v)
{
	data_for_each_entry(v, e)
	{
		if (data_entry_node_has_current_copy(e))
			return e;
	}
	return nullptr;
}

const struct data_dir_node_entry *data_record_entry_for_node(const struct data_dir_record *v,
							     const char *node)
{
	static const struct data_dir_node_entry none;

	data_for_each_entry(v, e)
	{
		if (is_used(e) && !strcmp(e->node, node))
			return e;
	}
	return &none;
}

struct data_dir_node_entry *data_record_find_or_add_node_entry(struct data_dir_record *v, const char *node)
{
	struct data_dir_node_entry *spare = nullptr;

	for (struct data_dir_node_entry *e = v->entries; e < v->entries + DATA_NODES; e++) {
		if (is_used(e) && !strcmp(e->node, node))
			return e;
		if (!e->state && !e->incoming &&
		    (!spare || (spare->old && (!e->old || e->old_generation < spare->old_generation))))
			spare = e;
	}
	if (spare) {
		*spare = (struct data_dir_node_entry){0};
		snprintf(spare->node, sizeof(spare->node), "%s", node);
	}
	return spare;
}

/* ---- names ---- */

/* Returns DATA_NAMES if the record lacks the name. */
static size_t name_index(const struct data_dir_record *v, const char *app)
{
	size_t i = 0;

	while (i < DATA_NAMES && strcmp(v->names[i], app) != 0)
		i++;
	return i;
}

bool data_record_has_app_name(const struct data_dir_record *v, const char *app)
{
	return *app && name_index(v, app) < DATA_NAMES;
}

uint64_t data_record_app_last_used_ms(const struct data_dir_record *v, const char *app)
{
	return data_record_has_app_name(v, app) ? v->used_ms[name_index(v, app)] : 0;
}

void data_record_remove_app_name(struct data_dir_record *v, const char *app)
{
	size_t i = name_index(v, app);

	if (i == DATA_NAMES)
		return;
	if (!strcmp(v->first, app))
		memset(v->first, 0, sizeof(v->first));
	memmove(v->names + i, v->names + i + 1, (DATA_NAMES - 1 - i) * sizeof(*v->names));
	memmove(v->used_ms + i, v->used_ms + i + 1, (DATA_NAMES - 1 - i) * sizeof(*v->used_ms));
	memset(v->names + DATA_NAMES - 1, 0, sizeof(*v->names));
}

void data_record_set_owner_app(struct data_dir_record *v, const char *app, uint64_t used_ms,
			       const char *spared)
{
	size_t i = name_index(v, app);

	if (!*v->first)
		snprintf(v->first, sizeof(v->first), "%s", app);
	if (i == DATA_NAMES) {
		do
			i--;
		while (i && (!strcmp(v->names[i], v->first) || (spared && !strcmp(v->names[i], spared))));
	}
	memmove(v->names + 1, v->names, i * sizeof(*v->names));
	memmove(v->used_ms + 1, v->used_ms, i * sizeof(*v->used_ms));
	snprintf(v->names[0], sizeof(v->names[0]), "%s", app);
	v->used_ms[0] = used_ms;
	v->idle = false;
}

/* ---- changes of the current copy ---- */

static void supersede(struct data_dir_record *v, const char *node, enum data_state state, bool gives_up,
		      uint64_t now_ms)
{
	struct data_dir_node_entry *to = data_record_find_or_add_node_entry(v, node),
				   *from = (struct data_dir_node_entry *)data_record_find_current_copy(v);

	if (from && from != to) {
		from->state = DATA_STALE;
		from->old = OLD_KEPT;
		from->given_up = gives_up;
		from->old_generation = v->generation;
		from->old_ms = now_ms;
	}
	to->state = state;
	to->incoming = INCOMING_NONE;
	v->generation++;
	v->since_ms = now_ms;
}

void data_record_switch_over_to_node(struct data_dir_record *v, const char *node, uint64_t identity,
				     bool restored, uint64_t now_ms)
{
	supersede(v, node, DATA_ARRIVED, restored, now_ms);
	data_record_find_or_add_node_entry(v, node)->identity = identity;
}

void data_record_revert_to_old_copy(struct data_dir_record *v, const char *node, uint64_t now_ms)
{
	supersede(v, node, DATA_RETURNING, true, now_ms);
}

/* Only such an old copy has the generation of the current one. */
bool data_record_add_shadow_copy(struct data_dir_record *v, const char *node, uint64_t round_ms)
{
	struct data_dir_node_entry *e = data_record_find_or_add_node_entry(v, node);

	if (!e)
		return false;
	e->old = OLD_KEPT;
	e->given_up = false;
	e->identity = 0;
	e->old_generation = v->generation;
	e->old_ms = round_ms;
	return true;
}

void data_record_adopt_unknown_dir_as_current(struct data_dir_record *v, uint64_t identity, uint64_t now_ms)
{
	struct data_dir_node_entry *e = (struct data_dir_node_entry *)data_record_find_current_copy(v);

	e->state = DATA_ARRIVED;
	e->identity = identity;
	v->generation++;
	v->since_ms = now_ms;
}

void data_record_undo_switchover(struct data_dir_record *v, const char *node)
{
	struct data_dir_node_entry *to = data_record_find_or_add_node_entry(v, node),
				   *from = (struct data_dir_node_entry *)data_record_find_current_copy(v);

	from->state = DATA_ABSENT;
	from->incoming = INCOMING_REJECTED;
	from->identity = 0; /* it was that of the rejected copy, not of the node's old one */
	to->state = DATA_CURRENT;
	to->old = OLD_NONE;
	v->generation++;
}

/* ---- tasks ---- */

enum data_task data_entry_pending_task(const struct data_dir_node_entry *e)
{
	if (e->incoming)
		return e->incoming == INCOMING_PENDING ? DATA_REJECT : DATA_ROLL_BACK;
	switch (e->state) {
	case DATA_ARRIVED:
		return DATA_COMMIT;
	case DATA_PRESUMED:
		return DATA_VERIFY;
	case DATA_RETURNING:
		return DATA_RETURN;
	case DATA_STALE:
		return DATA_RETIRE;
	default:
		return e->old == OLD_PRUNED ? DATA_PRUNE : DATA_NO_TASK;
	}
}

void data_record_mark_task_done(struct data_dir_record *v, const char *node, uint64_t identity)
{
	struct data_dir_node_entry *e = data_record_find_or_add_node_entry(v, node);

	switch (data_entry_pending_task(e)) {
	case DATA_NO_TASK:
		break;
	case DATA_REJECT:
		e->incoming = INCOMING_REJECTED;
		break;
	case DATA_ROLL_BACK:
		e->incoming = INCOMING_NONE;
		break;
	case DATA_VERIFY:
		if (identity)
			e->state = DATA_ARRIVED;
		else /* the next start follows the links again */
			memset(v->entries, 0, sizeof(v->entries));
		break;
	case DATA_COMMIT:
	case DATA_RETURN:
		e->state = DATA_CURRENT;
		e->old = OLD_NONE;
		e->identity = identity;
		break;
	case DATA_RETIRE:
		e->state = DATA_ABSENT;
		e->old = identity ? e->old : OLD_NONE;
		break;
	case DATA_PRUNE:
		e->old = OLD_NONE;
		break;
	}
}
