// SPDX-License-Identifier: GPL-2.0
#include "instance_rules.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define BACKOFF_FIRST_MS 100
#define BACKOFF_BASE_MS	 1000

bool instance_should_be_running(const struct service_record *service, unsigned int index)
{
	return service && service->goal == SERVICE_RUN && index < service->instances;
}

bool instance_is_outdated(const struct service_record *service, const struct service_instance_record *v)
{
	return v->generation != service->generation;
}

/* Instances that get no clients restart first, and otherwise the lower index does. */
static bool holds_up(const struct service_record *service, const struct service_instance_status *other,
		     const struct service_instance_status *own)
{
	const struct service_instance_record *v = other->value;
	const bool is_stuck = v && *v->waits && v->serial == service->serial;

	if (!v || !instance_is_outdated(service, v))
		return !other->healthy;
	if (v->state != INSTANCE_RUNNING)
		return !is_stuck;
	/* A wait for --after ends for all instances at once, so they keep their order. */
	return (!is_stuck || v->ordered) && (other->serves != own->serves ? own->serves : other < own);
}

enum instance_turn instance_decide_rolling_restart_turn(const struct service_record *service,
							const struct service_instance_status *all,
							unsigned int index)
{
	bool is_last = all[index].serves && service->instances > 1, follows = false;

	for (const struct service_instance_status *other = all; other < all + service->instances; other++) {
		if (other == all + index)
			continue;
		if (holds_up(service, other, all + index))
			return TURN_LATER;
		is_last &= !other->serves;
		follows |= !instance_is_outdated(service, other->value);
	}
	return is_last ? TURN_NEVER : follows ? TURN_IF_STABLE : TURN_NOW;
}

/* Among healthy instances, an outdated one is worth less, because it would have to restart. */
int instance_scale_down_keep_priority(const struct service_record *service,
				      const struct service_instance_status *s)
{
	const struct service_instance_record *v = s->value;

	if (!v)
		return 0;
	if (s->healthy)
		return 4 + 2 * s->serves + !instance_is_outdated(service, v);
	return v->state == INSTANCE_UNPLACED ? 1 : v->failures || v->state == INSTANCE_STOPPING ? 2 : 3;
}

uint64_t instance_restart_backoff_left_ms(const struct service_instance_record *v, uint64_t age_ms)
{
	uint64_t delay = BACKOFF_FIRST_MS;

	if (v->failures > 1)
		delay = MIN((uint64_t)BACKOFF_BASE_MS << MIN(v->failures - 2, 16), BACKOFF_MAX_MS);
	return age_ms < delay ? delay - age_ms : 0;
}

static void enter(struct service_instance_record *v, enum instance_state state, uint64_t now_ms)
{
	v->state = state;
	v->since_ms = now_ms;
	v->ordered = false;
	memset(v->waits, 0, sizeof(v->waits));
}

/* Every command gives the instance a fresh start. */
static void adopt_serial(struct service_instance_record *v, const struct service_record *service)
{
	if (v->serial != service->serial) {
		v->failures = 0;
		v->failed_on = 0;
	}
	v->serial = service->serial;
}

static void begin(struct service_instance_record *v, const struct service_record *service, uint64_t now_ms)
{
	adopt_serial(v, service);
	v->generation = service->generation;
	enter(v, INSTANCE_STARTING, now_ms);
}

void instance_mark_assigned_to_node(struct service_instance_record *v, const struct service_record *service,
				    uint32_t node, uint64_t now_ms)
{
	if (v->failed_on & instance_failed_node_mask_bit(node)) /* every node has been tried */
		v->failed_on = 0;
	v->last.is_replaced = v->last.kind == END_NODE;
	begin(v, service, now_ms);
}

void instance_mark_stopping(struct service_instance_record *v, uint64_t now_ms)
{
	v->failures = 0;
	v->failed_on = 0;
	enter(v, INSTANCE_STOPPING, now_ms);
}

void instance_set_wait_reason(struct service_instance_record *v, const struct service_record *service,
			      const char *why)
{
	adopt_serial(v, service);
	v->ordered = false;
	memset(v->waits, 0, sizeof(v->waits));
	snprintf(v->waits, sizeof(v->waits), "%s", why);
}

static enum instance_action change(const struct instance_decision_inputs *f,
				   struct instance_next_action *step, enum instance_state state)
{
	enter(&step->next, state, f->now_ms);
	if (state == INSTANCE_UNPLACED)
		step->owner = 0;
	return ACT_WRITE;
}

static enum instance_action fail(const struct instance_decision_inputs *f, struct instance_next_action *step)
{
	struct service_instance_record *v = &step->next;

	adopt_serial(v, f->service);
	if (v->state == INSTANCE_RUNNING && f->age_ms >= STABLE_MS) {
		v->failures = 0;
		v->failed_on = 0;
	}
	v->failures++;
	v->restarts++;
	enter(v, INSTANCE_BACKOFF, f->now_ms);
	return ACT_FAIL;
}

static enum instance_action restart(const struct instance_decision_inputs *f,
				    struct instance_next_action *step)
{
	begin(&step->next, f->service, f->now_ms);
	return ACT_WRITE;
}

/* Records why a running instance is not restarted, or "". */
static enum instance_action explain(const struct instance_decision_inputs *f,
				    struct instance_next_action *step, const char *why)
{
	const struct service_instance_record *v = f->instance;

	if (!strncmp(v->waits, why, sizeof(v->waits) - 1) && (!*why || v->serial == f->service->serial))
		return ACT_NOTHING;
	instance_set_wait_reason(&step->next, f->service, why);
	return ACT_WRITE;
}

/* A working instance is stopped only if it can be started again, and if the others can take its clients. */
static enum instance_action decide_outdated(const struct instance_decision_inputs *f,
					    struct instance_next_action *step)
{
	if (f->awaits_surplus && !f->is_updatable)
		return ACT_NOTHING;
	if (f->obstacle)
		return explain(f, step, f->obstacle);
	if (f->is_updatable)
		return ACT_UPDATE;
	if (f->trial != TRIAL_PASSED)
		return f->trial == TRIAL_DUE ? ACT_TRY : ACT_NOTHING;
	if (f->turn == TURN_NEVER)
		return explain(f, step, "no other instance can serve its clients meanwhile");
	if (f->turn != TURN_NOW)
		return explain(f, step, "");
	change(f, step, INSTANCE_STOPPING);
	return ACT_REPLACE;
}

/* The new definition has yet to show that it works, so the age of the instance begins again. */
static enum instance_action record_update(const struct instance_decision_inputs *f,
					  struct instance_next_action *step)
{
	adopt_serial(&step->next, f->service);
	step->next.generation = f->applied;
	change(f, step, f->instance->state);
	return ACT_UPDATED;
}

/* The application runs on this node. */
static enum instance_action decide_running(const struct instance_decision_inputs *f,
					   struct instance_next_action *step)
{
	const struct service_instance_record *v = f->instance;

	if (v->state == INSTANCE_UNPLACED || v->state == INSTANCE_BACKOFF) /* an earlier start was late */
		return change(f, step, INSTANCE_STOPPING);
	if (f->owner != f->self) /* it has migrated here */
		return ACT_WRITE;
	if (v->state == INSTANCE_STOPPING)
		return ACT_STOP;
	if (!instance_should_be_running(f->service, v->index) || f->halted)
		return f->needed ? ACT_NOTHING : change(f, step, INSTANCE_STOPPING);
	if (f->applied)
		return record_update(f, step);
	if (v->state == INSTANCE_RUNNING || f->is_updatable)
		return instance_is_outdated(f->service, v) ? decide_outdated(f, step) : explain(f, step, "");
	if (instance_is_outdated(f->service, v) || f->is_mistaken)
		return change(f, step, INSTANCE_STOPPING);
	if (f->is_overdue)
		return explain(
			f, step,
			"the program runs, but has not passed its health check within the start timeout");
	return f->ready && f->launch != LAUNCH_RUNS ? change(f, step, INSTANCE_RUNNING) : ACT_NOTHING;
}

static enum instance_action decide_backoff(const struct instance_decision_inputs *f,
					   struct instance_next_action *step)
{
	const struct service_instance_record *v = f->instance;

	if (v->serial != f->service->serial)
		return restart(f, step);
	step->wait_ms = instance_restart_backoff_left_ms(v, f->age_ms);
	if (step->wait_ms)
		return ACT_NOTHING;
	if (v->failures % FAILURES_PER_NODE)
		return restart(f, step);
	step->next.failed_on |= instance_failed_node_mask_bit(f->self);
	return change(f, step, INSTANCE_UNPLACED);
}

/* This node owns the instance, and its application runs nowhere. */
static enum instance_action decide_absent(const struct instance_decision_inputs *f,
					  struct instance_next_action *step)
{
	const struct service_instance_record *v = f->instance;
	bool wanted = instance_should_be_running(f->service, v->index);
	bool ended = v->state == INSTANCE_RUNNING || v->state == INSTANCE_STOPPING ||
		     (v->state == INSTANCE_STARTING && f->launch == LAUNCH_OVER);

	if (f->launch == LAUNCH_RUNS)
		return !wanted || f->halted || instance_is_outdated(f->service, v) ? ACT_CANCEL : ACT_NOTHING;
	if (ended && f->supervised && !f->name_taken)
		return ACT_NOTHING;
	if (v->state == INSTANCE_STOPPING && f->killed)
		return ACT_FAIL;
	if (!wanted)
		return ACT_REMOVE;
	if (f->halted) {
		step->next.generation = 0; /* as after `service stop`, the next start prefers --node */
		return change(f, step, INSTANCE_UNPLACED);
	}
	if (v->state == INSTANCE_STOPPING || instance_is_outdated(f->service, v))
		return restart(f, step);
	if (ended)
		return f->was_shut_down ? change(f, step, INSTANCE_UNPLACED) : fail(f, step);
	if (!f->usable || f->name_taken)
		return change(f, step, INSTANCE_UNPLACED);
	return v->state == INSTANCE_BACKOFF ? decide_backoff(f, step) : ACT_LAUNCH;
}

static enum instance_action decide(const struct instance_decision_inputs *f,
				   struct instance_next_action *step)
{
	if (f->app_node == f->self)
		return decide_running(f, step);
	if (!f->app_node && f->owner == f->self)
		return decide_absent(f, step);
	/* A start that is forwarded to another node ends by itself. */
	if (f->launch == LAUNCH_RUNS && !f->app_node)
		return ACT_CANCEL;
	if (f->app_node || f->owner || !f->leader)
		return ACT_NOTHING;
	return instance_should_be_running(f->service, f->instance->index) ? ACT_ASSIGN : ACT_REMOVE;
}

void instance_decide_next_action(const struct instance_decision_inputs *f, struct instance_next_action *step)
{
	step->owner = f->self;
	step->wait_ms = 0;
	step->next = *f->instance;
	step->action = decide(f, step);
}
