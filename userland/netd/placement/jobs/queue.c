// SPDX-License-Identifier: GPL-2.0
/* The job queue's format and order; see queue.h. */
#include "queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ALL_NODES "*"
#define NODES_LEN 128 /* a job with a longer list makes later jobs wait on all nodes */

size_t job_queue_serialize_job(const struct queued_job *j, char text[QUEUE_TEXT_SIZE])
{
	const char *nodes = *j->rules.nodes && strlen(j->rules.nodes) <= NODES_LEN ? j->rules.nodes
										   : ALL_NODES;
	size_t len = (size_t)snprintf(text, QUEUE_TEXT_SIZE,
				      "%" PRIu64 " %u %u %u %" PRIu64 " %u %" PRIu64 " %.128s ", j->order,
				      j->node, j->pin, j->uid, j->since_ms, j->rules.cpus, j->rules.memory,
				      nodes);

	strlcpy(text + len, j->cmd, QUEUE_TEXT_SIZE - len);
	return strlen(text);
}

bool job_queue_parse_job(const char *text, struct queued_job *j)
{
	int end = 0;

	if (sscanf(text, "%" SCNu64 " %u %u %u %" SCNu64 " %u %" SCNu64 " %128s %n", &j->order, &j->node,
		   &j->pin, &j->uid, &j->since_ms, &j->rules.cpus, &j->rules.memory, j->rules.nodes,
		   &end) != 8)
		return false;
	if (!strcmp(j->rules.nodes, ALL_NODES))
		j->rules.nodes[0] = '\0';
	snprintf(j->cmd, sizeof(j->cmd), "%s", text + end);
	return true;
}

int job_queue_compare_order(const void *a, const void *b)
{
	const struct queued_job *x = a, *y = b;

	return x->order < y->order ? -1 : x->order > y->order ? 1 : strcmp(x->name, y->name);
}

void job_queue_sort(struct queued_job *jobs, size_t n)
{
	if (n)
		qsort(jobs, n, sizeof(*jobs), job_queue_compare_order);
}

bool job_queue_job_could_ever_fit_node(const struct queued_job *job, const struct placement_node *node)
{
	return !node->closed && (!job->pin || job->pin == node->number) && job->rules.cpus <= node->cpus &&
	       job->rules.memory <= node->memory_total &&
	       app_rules_check(&job->rules, RULES_START, node->name, false) == RULES_ALLOW;
}

static bool has_room(const struct placement_snapshot *p, const struct queued_job *job)
{
	for (const struct placement_node *node = p->nodes; node < p->nodes + p->n_nodes; node++)
		if (job_queue_job_could_ever_fit_node(job, node) &&
		    node->reserved_cpus + job->rules.cpus <= node->cpus &&
		    node->reserved_memory + job->rules.memory <= node->memory_total)
			return true;
	return false;
}

static void close_nodes(struct placement_snapshot *p, const struct queued_job *job, bool usable)
{
	for (struct placement_node *node = p->nodes; node < p->nodes + p->n_nodes; node++)
		node->closed |= job_queue_job_could_ever_fit_node(job, node) == usable;
}

const struct queued_job *job_queue_next_startable_job(struct placement_snapshot *p,
						      const struct queued_job *jobs, size_t n, uint32_t owner)
{
	const struct queued_job *job;

	for (job = jobs; job < jobs + n; job++) {
		struct placement_node *node = job->node ? placement_find_node_by_number(p, job->node)
							: nullptr;

		if (node) {
			node->reserved_cpus += job->rules.cpus;
			node->reserved_memory += job->rules.memory;
		}
	}
	for (job = jobs; job < jobs + n; job++) {
		bool next = !job->node && job->owner == owner && has_room(p, job);

		if (!job->node)
			close_nodes(p, job, !next);
		if (next)
			return job;
	}
	return nullptr;
}
