// SPDX-License-Identifier: GPL-2.0
/*
 * The balancer relieves overload and does not equalize load, so a lightly loaded cluster stays as it is. A
 * target must end up clearly below the limit at which the source became eligible, which prevents
 * oscillation.
 */
#include "plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

/* For a placement, loads count as equal if they differ by less than this or than one busy thread. */
#define SIMILAR	    30
#define SIMILAR_CPU 1.1

#define IDLE 25 /* load up to which a node may take an application that saturates it */

/* Smaller applications are not worth their freeze: 5 % of the node, or these amounts on large nodes. */
#define WORTH_LOAD   5
#define WORTH_CPU    0.5
#define WORTH_MEMORY (1 << 30)

static double larger(double a, double b)
{
	return a > b ? a : b;
}

/* ---- the snapshot ---- */

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct placement_app *)a)->name, ((const struct placement_app *)b)->name);
}

static int has_name(const void *name, const void *app)
{
	return strcmp(name, ((const struct placement_app *)app)->name);
}

static int by_group(const void *a, const void *b)
{
	return strcmp((*(struct placement_app *const *)a)->rules.apart,
		      (*(struct placement_app *const *)b)->rules.apart);
}

void placement_sort_and_group_apps(struct placement_snapshot *p)
{
	struct placement_app **members = must(calloc(p->n_apps + 1, sizeof(*members)));
	size_t n = 0, first = 0;

	qsort(p->apps, p->n_apps, sizeof(*p->apps), by_name);
	for (size_t i = 0; i < p->n_apps; i++)
		if (*p->apps[i].rules.apart)
			members[n++] = &p->apps[i];
	qsort(members, n, sizeof(*members), by_group);
	for (size_t i = 0; i < n; i++) {
		bool last = i + 1 == n || by_group(&members[i], &members[i + 1]);

		members[i]->next_apart = members[last ? first : i + 1];
		first = last ? i + 1 : first;
	}
	free(members);
}

struct placement_node *placement_find_node_by_number(const struct placement_snapshot *p, uint32_t number)
{
	for (size_t i = 0; i < p->n_nodes; i++)
		if (p->nodes[i].number == number)
			return &p->nodes[i];
	return nullptr;
}

struct placement_node *placement_find_node_by_name(const struct placement_snapshot *p, const char *name)
{
	for (size_t i = 0; name && i < p->n_nodes; i++)
		if (!strcmp(p->nodes[i].name, name))
			return &p->nodes[i];
	return nullptr;
}

struct placement_app *placement_find_app(const struct placement_snapshot *p, const char *name)
{
	return name && p->n_apps ? bsearch(name, p->apps, p->n_apps, sizeof(*p->apps), has_name) : nullptr;
}

double placement_node_cpu_percent(const struct placement_node *node, double extra)
{
	return node->cpus ? 100 * (node->cpu + extra) / node->cpus : 0;
}

double placement_node_memory_percent(const struct placement_node *node, double extra)
{
	return node->memory_total ? 100 * (node->memory + extra) / (double)node->memory_total : 0;
}

bool placement_node_is_overloaded(const struct placement_snapshot *p, const struct placement_node *node)
{
	return placement_node_cpu_percent(node, 0) > p->cpu_high ||
	       placement_node_memory_percent(node, 0) > p->memory_high;
}

static double smoothed(double now, double before)
{
	return larger(now, (now + 2 * before) / 3);
}

void placement_smooth_load_and_count_overload(struct placement_snapshot *p,
					      const struct placement_snapshot *before)
{
	for (struct placement_node *node = p->nodes; node < p->nodes + p->n_nodes; node++) {
		const struct placement_node *was = placement_find_node_by_number(before, node->number);

		node->hot = placement_node_is_overloaded(p, node) ? 1 + (was ? was->hot : 0) : 0;
		if (was && node->sample == PLAN_SAMPLED)
			node->cpu = smoothed(node->cpu, was->cpu);
	}
	for (struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++) {
		const struct placement_app *was = placement_find_app(before, app->name);

		if (was)
			app->cpu = smoothed(app->cpu, was->cpu);
	}
}

static void add_demand(struct placement_node *to, const struct placement_app *app)
{
	to->cpu += app->cpu;
	to->memory += app->memory;
	to->apps++;
	to->reserved_cpus += app->rules.cpus;
	to->reserved_memory += app->rules.memory;
}

void placement_account_for_move(const struct placement_move *move)
{
	struct placement_app *app = move->app;
	struct placement_node *from = app->node, *to = move->to;

	from->cpu = larger(from->cpu - app->cpu, 0);
	from->memory = larger(from->memory - app->memory, 0);
	from->apps--;
	from->reserved_cpus -= app->rules.cpus;
	from->reserved_memory -= app->rules.memory;
	add_demand(to, app);
	app->node = to;
	app->held = "it was just migrated";
}

/* In a cluster of more than 64 nodes, a refusal also excludes a few others for this cycle. */
static uint64_t bit_of(const struct placement_node *node)
{
	return 1ULL << node->number % 64;
}

void placement_mark_move_target_refused(const struct placement_move *move)
{
	move->app->refused |= bit_of(move->to);
	move->app->examined = false;
}

/* ---- whether a node can take an application ---- */

static enum rules_verdict verdict_on(const struct placement_app *app, const struct placement_node *node,
				     enum rules_occasion occasion)
{
	bool rival = false;

	for (const struct placement_app *a = app->next_apart; a && a != app && !rival; a = a->next_apart)
		rival = a->node == node;
	return app_rules_check(&app->rules, occasion, node->name, rival);
}

bool placement_breaks_apart(const struct placement_app *app, const struct placement_node *to)
{
	return verdict_on(app, to, RULES_START) == RULES_NOT_APART;
}

bool placement_overbooks(const struct placement_app *app, const struct placement_node *to)
{
	return app->rules.job && (to->reserved_cpus + app->rules.cpus > to->cpus ||
				  to->reserved_memory + app->rules.memory > to->memory_total);
}

/* During a migration, the target holds both the images and the restored memory. */
static bool holds_images(const struct placement_app *app, const struct placement_node *to)
{
	return placement_node_memory_percent(to, 2 * app->memory) <= 100;
}

static bool memory_fits(const struct placement_snapshot *p, const struct placement_app *app,
			const struct placement_node *to)
{
	return placement_node_memory_percent(to, app->memory) + PLAN_MARGIN <= p->memory_high &&
	       holds_images(app, to);
}

static bool fits(const struct placement_snapshot *p, const struct placement_app *app,
		 const struct placement_node *to)
{
	return placement_node_cpu_percent(to, app->cpu) + PLAN_MARGIN <= p->cpu_high &&
	       memory_fits(p, app, to);
}

static bool platforms_differ(const struct placement_node *from, const struct placement_node *to)
{
	return from && from->platform && to->platform && strcmp(from->platform, to->platform) != 0;
}

const char *placement_why_node_refuses_app(const struct placement_snapshot *p,
					   const struct placement_app *app, const struct placement_node *to,
					   enum rules_occasion occasion)
{
	enum rules_verdict verdict;

	if (to == app->node)
		return "the application already runs on the node";
	if (to->closed)
		return "the node accepts no applications";
	if (app->refused & bit_of(to))
		return "the node has refused the application";
	if (occasion != RULES_START && platforms_differ(app->node, to))
		return "the node has another architecture, page size or kind of arm64 CPU";
	if (to->sample != PLAN_SAMPLED && occasion == RULES_BALANCE)
		return "the node's load is unknown";
	if (placement_overbooks(app, to) && occasion != RULES_DRAIN)
		return "the node has too few unreserved CPUs or too little unreserved memory";
	verdict = verdict_on(app, to, occasion);
	if (verdict != RULES_ALLOW && (verdict != RULES_NOT_APART || occasion != RULES_DRAIN))
		return app_rules_text(verdict);
	if (app->shared && p->serves(p->arg, app, to))
		return "the node already serves one of the application's ports";
	return nullptr;
}

/* ---- placement ---- */

/* From best to worst. */
enum rank { RANK_FITS, RANK_BUSY, RANK_FULL, RANK_SILENT, RANK_NOT_APART, RANK_REFUSED };

static enum rank rank_of(const struct placement_snapshot *p, const struct placement_app *app,
			 const struct placement_node *to, enum rules_occasion occasion)
{
	if (placement_why_node_refuses_app(p, app, to, occasion))
		return RANK_REFUSED;
	if (placement_breaks_apart(app, to))
		return RANK_NOT_APART;
	if (to->sample == PLAN_SILENT)
		return RANK_SILENT;
	if (placement_overbooks(app, to) || !holds_images(app, to))
		return RANK_FULL;
	return fits(p, app, to) ? RANK_FITS : RANK_BUSY;
}

static double score_of(const struct placement_app *app, const struct placement_node *to)
{
	return placement_node_cpu_percent(to, app->cpu) + placement_node_memory_percent(to, app->memory);
}

static bool is_similar(const struct placement_app *app, const struct placement_node *to, double least)
{
	return !to->cpus || score_of(app, to) <= least + larger(SIMILAR, 100 * SIMILAR_CPU / to->cpus);
}

/*
 * Returns the node with the fewest applications among those that have the best rank and about the least
 * load, so that measurement noise does not decide.
 */
static struct placement_node *best_node(const struct placement_snapshot *p, const struct placement_app *app,
					enum rules_occasion occasion, enum rank worst)
{
	struct placement_node *best = nullptr, *to;
	double least = -1;

	for (to = p->nodes; to < p->nodes + p->n_nodes; to++) {
		enum rank rank = rank_of(p, app, to, occasion);

		least = rank < worst ? -1 : least;
		worst = rank < worst ? rank : worst;
		if (rank == worst && to->sample == PLAN_SAMPLED && (least < 0 || score_of(app, to) < least))
			least = score_of(app, to);
	}
	for (to = p->nodes; to < p->nodes + p->n_nodes; to++)
		if (is_similar(app, to, least) && (!best || to->apps < best->apps) &&
		    rank_of(p, app, to, occasion) == worst)
			best = to;
	return best;
}

/* Returns true if the node could take the application once everything else has left it. */
static bool could_take(const struct placement_app *app, const struct placement_node *to,
		       enum rules_occasion occasion)
{
	return to != app->node && app_rules_check(&app->rules, occasion, to->name, false) == RULES_ALLOW &&
	       (to->sample == PLAN_SILENT || !app->rules.job ||
		(to->cpus && app->rules.cpus <= to->cpus && app->rules.memory <= to->memory_total));
}

enum plan_outcome placement_compute_best_node(const struct placement_snapshot *p,
					      const struct placement_app *app, enum rules_occasion occasion,
					      struct placement_node **to)
{
	*to = best_node(p, app, occasion, RANK_NOT_APART);
	if (*to)
		return PLAN_FOUND;
	for (size_t i = 0; i < p->n_nodes; i++)
		if (could_take(app, &p->nodes[i], occasion))
			return PLAN_FULL;
	return PLAN_NEVER;
}

/* ---- partners ---- */

static enum rank best_rank(const struct placement_snapshot *p, const struct placement_app *app)
{
	const struct placement_node *to = best_node(p, app, RULES_DRAIN, RANK_NOT_APART);

	return to ? rank_of(p, app, to, RULES_DRAIN) : RANK_REFUSED;
}

/* `alone` is the best rank that any node has. If all are busy, the load still decides for an application that adds to it. */
static bool may_join(const struct placement_snapshot *p, const struct placement_app *app,
		     const struct placement_node *to, enum rank alone)
{
	return alone != RANK_REFUSED && rank_of(p, app, to, RULES_DRAIN) <= alone &&
	       (alone == RANK_FITS || app->cpu < WORTH_CPU);
}

/* Returns how many of the movers fit on the node together. */
static unsigned int count_fitting(const struct placement_snapshot *p, struct placement_app *const *movers,
				  size_t n_movers, const enum rank *alone, struct placement_node *to)
{
	struct placement_node *from = movers[0]->node;
	const struct placement_node before = *to;
	unsigned int count = 0;

	for (size_t i = 0; i < n_movers && (count || !i); i++) {
		if (!may_join(p, movers[i], to, alone[i]))
			continue;
		add_demand(to, movers[i]);
		movers[i]->node = to;
		count++;
	}
	for (size_t i = 0; i < n_movers; i++)
		movers[i]->node = from;
	*to = before;
	return count;
}

void placement_keep_together(struct placement_snapshot *p, struct placement_app *const *movers,
			     size_t n_movers, const unsigned int *settled)
{
	_free_ unsigned int *company = must(calloc(p->n_nodes + 1, sizeof(*company)));
	_free_ enum rank *alone = must(calloc(n_movers, sizeof(*alone)));
	unsigned int most = 0;

	for (size_t i = 0; i < n_movers; i++)
		alone[i] = best_rank(p, movers[i]);
	for (size_t i = 0; i < p->n_nodes; i++) {
		company[i] = count_fitting(p, movers, n_movers, alone, &p->nodes[i]);
		company[i] += company[i] ? settled[i] : 0;
		most = company[i] > most ? company[i] : most;
	}
	for (size_t i = 0; most > 1 && i < p->n_nodes; i++)
		p->nodes[i].closed |= company[i] < most;
}

/* ---- balancing ---- */

const char *placement_why_app_is_immovable(const struct placement_app *app)
{
	enum rules_verdict verdict = app_rules_check(&app->rules, RULES_BALANCE, nullptr, false);

	if (verdict != RULES_ALLOW)
		return app_rules_text(verdict);
	return app->node->sample == PLAN_SAMPLED ? app->held : "its node's load is unknown";
}

static bool repair(struct placement_snapshot *p, struct placement_move *move)
{
	for (struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++) {
		enum rules_verdict verdict;

		if (app->examined)
			continue;
		app->examined = true;
		verdict = placement_why_app_is_immovable(app) ? RULES_ALLOW
							      : verdict_on(app, app->node, RULES_START);
		move->app = app;
		move->to = verdict == RULES_ALLOW ? nullptr : best_node(p, app, RULES_BALANCE, RANK_FITS);
		if (move->to) {
			snprintf(move->reason, sizeof(move->reason), "it breaks its rule %s on %s",
				 verdict == RULES_NOT_APART ? "--apart" : "--nodes", app->node->name);
			return true;
		}
	}
	return false;
}

/* Memory comes first, because a node that runs out of it kills processes. */
static bool lacks_memory(const struct placement_snapshot *p, const struct placement_node *node)
{
	return placement_node_memory_percent(node, 0) > p->memory_high;
}

static bool is_worth_moving(const struct placement_app *app, bool memory)
{
	if (memory)
		return app->memory >= WORTH_MEMORY ||
		       100 * app->memory >= WORTH_LOAD * (double)app->node->memory_total;
	return app->cpu >= WORTH_CPU || 100 * app->cpu >= WORTH_LOAD * app->node->cpus;
}

/*
 * Returns the higher of the two nodes' loads after the migration, or a negative number if the migration is
 * pointless. Applications that compete for a saturated node gain from an idle one even if they saturate
 * that too, but any migration that overloads no node ranks before this.
 */
static double cost_of(const struct placement_snapshot *p, const struct placement_app *app,
		      const struct placement_node *to, bool memory)
{
	const struct placement_node *from = app->node;
	double peak = memory ? larger(placement_node_memory_percent(from, -app->memory),
				      placement_node_memory_percent(to, app->memory))
			     : larger(placement_node_cpu_percent(from, -app->cpu),
				      placement_node_cpu_percent(to, app->cpu));

	if (fits(p, app, to))
		return peak;
	if (memory || !memory_fits(p, app, to) || placement_node_cpu_percent(to, 0) > IDLE ||
	    placement_node_cpu_percent(from, 0) <= 100 || peak > placement_node_cpu_percent(from, 0) - IDLE)
		return -1;
	return peak + 1e6;
}

static bool relieve_node(struct placement_snapshot *p, struct placement_node *from, bool memory,
			 struct placement_move *move)
{
	double least = -1;

	if (memory ? !lacks_memory(p, from) : placement_node_cpu_percent(from, 0) <= p->cpu_high)
		return false;
	for (struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++) {
		if (app->node != from || placement_why_app_is_immovable(app) || !is_worth_moving(app, memory))
			continue;
		for (struct placement_node *to = p->nodes; to < p->nodes + p->n_nodes; to++) {
			double cost = cost_of(p, app, to, memory);

			if (cost < 0 || (least >= 0 && cost >= least) ||
			    placement_why_node_refuses_app(p, app, to, RULES_BALANCE))
				continue;
			least = cost;
			move->app = app;
			move->to = to;
		}
	}
	snprintf(move->reason, sizeof(move->reason), "the %s load of %s is above %u %%",
		 memory ? "memory" : "CPU", from->name, memory ? p->memory_high : p->cpu_high);
	return least >= 0;
}

static double load_of(const struct placement_node *node)
{
	return larger(placement_node_cpu_percent(node, 0), placement_node_memory_percent(node, 0));
}

static bool relieve(struct placement_snapshot *p, struct placement_move *move)
{
	for (;;) {
		struct placement_node *worst = nullptr;

		for (struct placement_node *node = p->nodes; node < p->nodes + p->n_nodes; node++)
			if (!node->settled && node->hot >= PLAN_SUSTAINED &&
			    placement_node_is_overloaded(p, node) &&
			    (!worst || load_of(node) > load_of(worst)))
				worst = node;
		if (!worst)
			return false;
		if (relieve_node(p, worst, true, move) || relieve_node(p, worst, false, move))
			return true;
		worst->settled = true;
	}
}

/* Returns the other node with which the application has all its split connections, or NULL. */
static struct placement_node *peer_node(const struct placement_app *app)
{
	struct placement_node *node = app->peer ? app->peer->node : app->peer_node;

	return node == app->node ? nullptr : node;
}

static bool reunite(struct placement_snapshot *p, struct placement_move *move)
{
	for (struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++) {
		struct placement_node *to = peer_node(app);

		if (!to || placement_why_app_is_immovable(app) || !fits(p, app, to) ||
		    placement_why_node_refuses_app(p, app, to, RULES_BALANCE))
			continue;
		move->app = app;
		move->to = to;
		snprintf(move->reason, sizeof(move->reason),
			 "it has localhost connections with %.50s on %.50s",
			 app->peer ? app->peer->name : "programs", to->name);
		return true;
	}
	return false;
}

bool placement_next_balancing_move(struct placement_snapshot *p, struct placement_move *move)
{
	return repair(p, move) || relieve(p, move) || reunite(p, move);
}

const char *placement_why_app_stays_on_node(const struct placement_snapshot *p,
					    const struct placement_app *app)
{
	const struct placement_node *node = app->node;

	if (placement_why_app_is_immovable(app))
		return placement_why_app_is_immovable(app);
	if (verdict_on(app, node, RULES_START) != RULES_ALLOW)
		return "it breaks a rule, but no permitted node has room for it";
	if (!placement_node_is_overloaded(p, node))
		return peer_node(app) ? "the node of its localhost peer cannot take it"
				      : "its node is not overloaded";
	if (!is_worth_moving(app, lacks_memory(p, node)))
		return "it causes too little of its node's load";
	return "no permitted node has room for it";
}

/* ---- even numbers of applications ---- */

static int surplus(const struct placement_app *app, const struct placement_node *to)
{
	return (int)app->node->apps - (int)to->apps;
}

/* An application that hardly uses the CPU may go to a busy node, because the balancer would not undo that. */
static bool evens_out(const struct placement_snapshot *p, const struct placement_app *app,
		      const struct placement_node *to)
{
	return surplus(app, to) > 1 && !app->held && app->node->sample == PLAN_SAMPLED &&
	       to->sample == PLAN_SAMPLED &&
	       (is_worth_moving(app, false) ? fits(p, app, to) : memory_fits(p, app, to)) &&
	       !placement_why_node_refuses_app(p, app, to, RULES_MIGRATE);
}

static bool is_better_move(const struct placement_app *app, const struct placement_node *to,
			   const struct placement_move *best)
{
	if (surplus(app, to) != surplus(best->app, best->to))
		return surplus(app, to) > surplus(best->app, best->to);
	if (app->rules.move != best->app->rules.move)
		return app->rules.move == RULE_MOVE_AUTO;
	return app->memory < best->app->memory;
}

bool placement_next_even_move(struct placement_snapshot *p, struct placement_move *move)
{
	move->app = nullptr;
	for (struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++)
		for (struct placement_node *to = p->nodes; to < p->nodes + p->n_nodes; to++)
			if ((!move->app || is_better_move(app, to, move)) && evens_out(p, app, to))
				*move = (struct placement_move){.app = app, .to = to};
	if (move->app)
		snprintf(move->reason, sizeof(move->reason), "%.50s has %u applications, and %.50s has %u",
			 move->app->node->name, move->app->node->apps, move->to->name, move->to->apps);
	return move->app;
}

const char *placement_why_even_leaves_app(const struct placement_snapshot *p, const struct placement_app *app)
{
	if (app->rules.move == RULE_MOVE_NEVER)
		return app_rules_text(RULES_NO_MOVE);
	for (const struct placement_node *to = p->nodes; to < p->nodes + p->n_nodes; to++)
		if (!to->closed && surplus(app, to) > 1)
			return app->held ?: "no permitted node with fewer applications has room for it";
	return "its node has at most one application more than the others";
}
