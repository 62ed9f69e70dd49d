// SPDX-License-Identifier: GPL-2.0
#include "instance_rules.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define BACKOFF_FIRST_MS 100
#define BACKOFF_BASE_MS	 1000

bool instance_wanted(const struct service_value *service, unsigned int index)
{
	return service && service->goal == SERVICE_RUN && index < service->instances;
}

bool instance_outdated(const struct service_value *service, const struct instance_value *v)
{
	return v->generation != service->generation;
}

/*
 * Instances restart in the order of their indexes, and only while all others are running. One that had no
 * node before the restart does not count, because it may never get one.
 */
bool instance_holds_up(const struct service_value *service, const struct instance_value *other,
		       unsigned int index)
{
	bool outdated = instance_outdated(service, other);

	if (other->state == INSTANCE_RUNNING)
		return outdated && other->index < index;
	return other->state != INSTANCE_UNPLACED || !outdated;
}

/* `since_ms` may come from another node's clock, or the clock may have been set back. */
static uint64_t time_in_state(const struct instance_value *v, uint64_t now_ms)
{
	return now_ms >= v->since_ms ? now_ms - v->since_ms : UINT64_MAX;
}

uint64_t instance_backoff_left(const struct instance_value *v, uint64_t now_ms)
{
	uint64_t passed = time_in_state(v, now_ms), delay = BACKOFF_FIRST_MS;

	if (v->failures > 1)
		delay = MIN((uint64_t)BACKOFF_BASE_MS << MIN(v->failures - 2, 16), BACKOFF_MAX_MS);
	return passed < delay ? delay - passed : 0;
}

static void enter(struct instance_value *v, enum instance_state state, uint64_t now_ms)
{
	v->state = (uint8_t)state;
	v->since_ms = now_ms;
	memset(v->waits, 0, sizeof(v->waits));
}

/* Every command gives the instance a fresh start. */
static void adopt_serial(struct instance_value *v, const struct service_value *service)
{
	if (v->serial != service->serial) {
		v->failures = 0;
		v->failed_on = 0;
	}
	v->serial = service->serial;
}

static void begin(struct instance_value *v, const struct service_value *service, uint64_t now_ms)
{
	adopt_serial(v, service);
	v->generation = service->generation;
	enter(v, INSTANCE_STARTING, now_ms);
}

void instance_assign(struct instance_value *v, const struct service_value *service, uint32_t node,
		     uint64_t now_ms)
{
	if (v->failed_on & instance_node_bit(node)) /* every node has been tried */
		v->failed_on = 0;
	begin(v, service, now_ms);
}

void instance_wait(struct instance_value *v, const struct service_value *service, const char *why)
{
	adopt_serial(v, service);
	memset(v->waits, 0, sizeof(v->waits));
	snprintf(v->waits, sizeof(v->waits), "%s", why);
}

static enum instance_action change(const struct instance_facts *f, struct instance_step *step,
				   enum instance_state state)
{
	enter(&step->next, state, f->now_ms);
	if (state == INSTANCE_UNPLACED)
		step->owner = 0;
	return ACT_WRITE;
}

static enum instance_action fail(const struct instance_facts *f, struct instance_step *step)
{
	struct instance_value *v = &step->next;

	adopt_serial(v, f->service);
	if (v->state == INSTANCE_RUNNING && time_in_state(v, f->now_ms) >= STABLE_MS) {
		v->failures = 0;
		v->failed_on = 0;
	}
	v->failures++;
	v->restarts++;
	enter(v, INSTANCE_BACKOFF, f->now_ms);
	return ACT_FAIL;
}

static enum instance_action restart(const struct instance_facts *f, struct instance_step *step)
{
	begin(&step->next, f->service, f->now_ms);
	return ACT_WRITE;
}

/* The application runs on this node. */
static enum instance_action decide_running(const struct instance_facts *f, struct instance_step *step)
{
	const struct instance_value *v = f->instance;

	if (v->state == INSTANCE_UNPLACED || v->state == INSTANCE_BACKOFF) /* an earlier start was late */
		return change(f, step, INSTANCE_STOPPING);
	if (f->owner != f->self) /* it has migrated here */
		return ACT_WRITE;
	if (v->state == INSTANCE_STOPPING)
		return ACT_STOP;
	if (!instance_wanted(f->service, v->index) ||
	    (instance_outdated(f->service, v) && !(v->state == INSTANCE_RUNNING && f->held_up)))
		return change(f, step, INSTANCE_STOPPING);
	if (v->state == INSTANCE_STARTING && f->ready && f->launch != LAUNCH_RUNS)
		return change(f, step, INSTANCE_RUNNING);
	return ACT_NOTHING;
}

static enum instance_action decide_backoff(const struct instance_facts *f, struct instance_step *step)
{
	const struct instance_value *v = f->instance;

	if (v->serial != f->service->serial)
		return restart(f, step);
	step->wait_ms = instance_backoff_left(v, f->now_ms);
	if (step->wait_ms)
		return ACT_NOTHING;
	if (v->failures % FAILURES_PER_NODE)
		return restart(f, step);
	step->next.failed_on |= instance_node_bit(f->self);
	return change(f, step, INSTANCE_UNPLACED);
}

/* This node owns the instance, and its application runs nowhere. */
static enum instance_action decide_absent(const struct instance_facts *f, struct instance_step *step)
{
	const struct instance_value *v = f->instance;
	bool wanted = instance_wanted(f->service, v->index);
	bool ended = v->state == INSTANCE_RUNNING || v->state == INSTANCE_STOPPING ||
		     (v->state == INSTANCE_STARTING && f->launch == LAUNCH_OVER);

	if (f->launch == LAUNCH_RUNS)
		return !wanted || instance_outdated(f->service, v) ? ACT_CANCEL : ACT_NOTHING;
	if (ended && f->supervised && !f->name_taken)
		return ACT_NOTHING;
	if (!wanted)
		return ACT_REMOVE;
	if (v->state == INSTANCE_STOPPING || instance_outdated(f->service, v))
		return restart(f, step);
	if (ended)
		return fail(f, step);
	if (!f->usable || f->name_taken)
		return change(f, step, INSTANCE_UNPLACED);
	return v->state == INSTANCE_BACKOFF ? decide_backoff(f, step) : ACT_LAUNCH;
}

static enum instance_action decide(const struct instance_facts *f, struct instance_step *step)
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
	return instance_wanted(f->service, f->instance->index) ? ACT_ASSIGN : ACT_REMOVE;
}

void instance_decide(const struct instance_facts *f, struct instance_step *step)
{
	step->owner = f->self;
	step->wait_ms = 0;
	step->next = *f->instance;
	step->action = decide(f, step);
}
