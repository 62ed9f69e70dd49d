// SPDX-License-Identifier: GPL-2.0
/*
 * Named applications in the cluster simulation (kddm_world.h). The tables and their rules are the real code. This
 * file simulates the processes and apps/failure/suspension.c. The field `since_ms` of a record identifies an instance.
 */
#include "kddm_world.h"

extern "C" {
#include "userland/netd/tables/records/suspended_table.h"
}

constexpr unsigned NAMES = 12;

static uint64_t instance_of(const kddm_object *o)
{
	return static_cast<const app_record *>(o->value)->since_ms;
}

static std::string name_of(const kddm_object &o)
{
	return {static_cast<const char *>(o.key), o.key_len};
}

static bool is_starting(const kddm_object *o)
{
	return static_cast<const app_record *>(o->value)->state == APP_STARTING;
}

static void note_claim(World *w, const kddm_object *o, uint64_t index)
{
	App &app = w->apps[name_of(*o)];

	if (index < app.claimed_at)
		return;
	app.claimed_at = index;
	app.claimed = instance_of(o);
}

/* A start that has announced itself replaces nothing yet. */
static void on_claim(void *arg, const kddm_object *o)
{
	if (!is_starting(o))
		note_claim(static_cast<World *>(arg), o, o->version);
}

static void on_update(void *arg, const kddm_object *, const kddm_object *o)
{
	World *w = static_cast<World *>(arg);

	if (!is_starting(o) && w->incomplete.erase(instance_of(o)))
		w->did["completed a start"]++;
}

void Process::register_apps()
{
	static const kddm_observer_ops observer = {.insert = on_claim, .update = on_update};

	tables_register_replicated(m->kddm, &tables);
	kddm_add_observer(tables.apps, &observer, node->w);
}

static void claim_name(Process *p, const std::string &name)
{
	kddm_batch *b = kddm_batch_new(p->m->kddm, true);
	app_record v = {};

	v.node = static_cast<uint16_t>(p->m->self);
	v.since_ms = p->node->w->next_id++;
	/* Most successors announce themselves. The others act as in a cluster with an older node. */
	v.state = v.since_ms % 4 && suspended_find_app(&p->tables, name.c_str(), nullptr) ? APP_STARTING
											  : APP_RUNNING;
	if (v.state == APP_STARTING)
		kddm_require(b, suspended_batch_add_successor(b, &p->tables, name.c_str(), v.since_ms));
	kddm_require(b, kddm_put_and_take_ownership(b, p->tables.apps, name.data(), name.size(), &v,
						    sizeof(v), KDDM_ABSENT, v.node));
	kddm_batch_submit(b, nullptr, nullptr);
}

static void submit_removal(Process *p, kddm_set *set, const kddm_object *o)
{
	kddm_batch *b = kddm_batch_new(p->m->kddm, true);

	kddm_require(b, kddm_remove(b, set, o->key, o->key_len, o->version));
	kddm_batch_submit(b, nullptr, nullptr);
}

/* A successor fails, is slow, or ends the suspension. Only the last of these permits the death of the original. */
static void prepare_successor(Process *p, const kddm_object *o, const kddm_object *copy)
{
	World *w = p->node->w;

	if (instance_of(o) % 3 == 0) {
		w->did["failed before it ran"]++;
		submit_removal(p, p->tables.apps, o);
	} else if (instance_of(o) % 3 == 1) {
		const kddm_object original = suspended_original(copy);

		w->doomed.insert(instance_of(&original));
		submit_removal(p, p->tables.suspended, copy);
	}
}

static void complete_start(Process *p, const kddm_object *o)
{
	kddm_batch *b = kddm_batch_new(p->m->kddm, true);
	app_record v = *static_cast<const app_record *>(o->value);

	v.state = APP_RUNNING;
	kddm_require(b, kddm_put(b, p->tables.apps, o->key, o->key_len, &v, sizeof(v), o->version));
	kddm_batch_submit(b, nullptr, nullptr);
}

/* Start the instance that has got a name, or sometimes end it. */
static void use_name(Process *p, const kddm_object *o)
{
	const std::string name = name_of(*o);
	const kddm_object *copy = suspended_find_app(&p->tables, name.c_str(), nullptr);
	World *w = p->node->w;

	/* An older node relies on the state machine to end the suspension. */
	if (copy && is_starting(o)) {
		prepare_successor(p, o, copy);
	} else if (w->started.insert(instance_of(o)).second) {
		p->node->instances[name] = w->apps[name].newest = instance_of(o);
		note_claim(w, o, o->version);
		if (is_starting(o))
			w->incomplete.insert(instance_of(o));
	} else if (!p->node->instances.count(name) || w->dice(8) == 0) {
		p->node->instances.erase(name);
		submit_removal(p, p->tables.apps, o);
	} else if (is_starting(o)) {
		complete_start(p, o);
	}
}

void World::act_on_apps(Node &n)
{
	if (!n.p || n.stopped || status(n) != MEMBER_LIVE || n.clock() >= n.lease_ns)
		return;
	inside(n.p.get(), [&] {
		const std::string name = "app" + std::to_string(dice(NAMES));
		const kddm_object *o;

		kddm_for_each(n.p->tables.apps, o)
		{
			if (o->owner == n.p->m->self)
				use_name(n.p.get(), o);
		}
		if (!tables_read_app_record(&n.p->tables, name.c_str(), nullptr, nullptr))
			claim_name(n.p.get(), name);
	});
}

/* Thaw the instances that have their names again, and kill the others. */
static void end_suspension(Process *p)
{
	Node *n = p->node;

	for (const auto &[name, id] : std::map(n->instances)) {
		app_record v;
		const bool taken = tables_read_app_record(&p->tables, name.c_str(), &v, nullptr);

		if (taken && v.node == p->m->self) {
			n->w->did["resumed"]++;
			continue;
		}
		if (n->w->apps[name].claimed == id && !n->w->doomed.count(id) && !n->w->incomplete.count(id))
			n->w->violation("n%u kills %s although nobody has replaced it", n->n, name.c_str());
		n->w->did[taken ? "replaced" : "replaced and ended"]++;
		n->instances.erase(name);
	}
	n->suspended = false;
}

static void on_settled(void *arg, const kddm_batch_result *)
{
	static_cast<Process *>(arg)->settling = false;
}

bool Process::settle_apps()
{
	const kddm_object *o;
	kddm_batch *b = nullptr;

	kddm_for_each(tables.suspended, o)
	{
		const auto *v = static_cast<const suspended_record *>(o->value);

		if (suspended_origin(o) != OBJECT_APPS || v->node != m->self)
			continue;
		if (settling)
			return false;
		b = b ? b : kddm_batch_new(m->kddm, false);
		if (tables_read_app_record(&tables, v->app, nullptr, nullptr))
			node->w->did["returned during a start"]++;
		if (node->suspended && node->instances.count(v->app))
			kddm_require(b, suspended_batch_add_resume(b, &tables, o));
		else
			kddm_require(b, suspended_batch_add_release(b, &tables, o));
	}
	if (b) {
		settling = true;
		kddm_batch_submit(b, on_settled, this);
		return false;
	}
	if (node->suspended)
		end_suspension(this);
	return true;
}

/* Only the newest instance may run, even if it has already ended. This also excludes two instances at once. */
void World::check_apps()
{
	for (Node &n : nodes) {
		if (n.suspended || n.clock() >= n.lease_ns)
			continue;
		for (const auto &[name, id] : n.instances)
			if (id != apps[name].newest)
				violation("%s runs on n%u after another instance has started", name.c_str(),
					  n.n);
	}
}
