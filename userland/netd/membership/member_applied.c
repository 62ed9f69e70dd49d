// SPDX-License-Identifier: GPL-2.0
#include "member_applied.h"

#include "member.h"

#define APPLIED_MS 500 /* a node that hangs must not delay the command for long */

struct node_numbers {
	uint32_t number[NODES_MAX];
	size_t n;
};

static void add_node_if_up(void *arg, const struct member_node_status *node)
{
	struct node_numbers *up = arg;

	if (node->info->state == NODE_UP && up->n < NODES_MAX)
		up->number[up->n++] = node->info->number;
}

void member_await_all_applied(struct member *m, void (*done)(void *arg, int status), void *arg)
{
	struct member_cluster_status cluster;
	struct node_numbers up = {0};

	member_for_each_node(m, add_node_if_up, &up);
	member_get_cluster_status(m, &cluster);
	kddm_wait_applied_on_nodes(member_get_replicated_tables(m), cluster.applied_index, up.number, up.n,
				   APPLIED_MS, done, arg);
}
