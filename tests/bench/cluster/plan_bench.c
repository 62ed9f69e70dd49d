// SPDX-License-Identifier: GPL-2.0
/* Prints the milliseconds and the number of migrations of a complete plan for a half-overloaded cluster. */
#include <stdio.h>
#include <stdlib.h>

#include "userland/lib/util/clock.h"
#include "userland/netd/placement/planner/plan.h"

#define NODES 64
#define APPS  1000

static struct placement_node nodes[NODES];
static struct placement_app apps[APPS];

/* Nine in ten applications run on the first half of the nodes. All have a group, and some have a list. */
static void populate(void)
{
	for (int i = 0; i < NODES; i++) {
		nodes[i] = (struct placement_node){
			.number = i + 1, .cpus = 16, .memory_total = 64ULL << 30, .hot = 3};
		snprintf(nodes[i].name, sizeof(nodes[i].name), "n%d", i + 1);
	}
	for (int i = 0; i < APPS; i++) {
		struct placement_app *app = &apps[i];

		app->node = &nodes[i % (NODES / 2) + (i % 10 ? 0 : NODES / 2)];
		app->node->cpu += app->cpu = 0.2 + drand48();
		app->node->memory += app->memory = drand48() * (2U << 30);
		app->node->apps++;
		app->rules.move = RULE_MOVE_AUTO;
		snprintf(app->name, sizeof(app->name), "app%d", i);
		snprintf(app->rules.apart, sizeof(app->rules.apart), "group%d", i / 5);
		if (i % 7 == 0)
			snprintf(app->rules.nodes, sizeof(app->rules.nodes), "%.8s,n60,n61", app->node->name);
	}
}

int main(void)
{
	struct placement_snapshot p = {nodes, apps, NODES, APPS, 85, 85};
	struct placement_move move;
	int64_t start;
	int moves = 0;

	populate();
	start = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
	placement_sort_and_group_apps(&p);
	for (; placement_next_balancing_move(&p, &move); moves++)
		placement_account_for_move(&move);
	printf("%.2f %d\n", (double)(clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - start) / 1e6, moves);
	return 0;
}
