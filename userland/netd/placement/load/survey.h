/* SPDX-License-Identifier: GPL-2.0 */
/* Combines the replicated tables with the nodes' samples (load.h) into a snapshot for the planner. */
#ifndef SSI_PLACE_SURVEY_H
#define SSI_PLACE_SURVEY_H

#include <jansson.h>

#include "userland/netd/placement/planner/plan.h"

struct netd;

#define SURVEY_RECENT_MS 3000 /* a window that describes the present load */

struct load_survey {
	struct placement_snapshot plan;
	json_t *samples; /* {NODE: sample or {"error"}} */
};

/* `samples` is borrowed. It is NULL if netd is shutting down. */
typedef void survey_fn(void *arg, json_t *samples);
/*
 * Gets the samples of all nodes, or reuses the previous ones if they are younger than `age_ms`. `done` may
 * be called before this returns.
 */
void load_survey_request_samples(struct netd *n, unsigned int age_ms, unsigned int window_ms, survey_fn *done,
				 void *arg);

/*
 * An application's load counts on the node where it runs now or to which it is migrating, even if it was
 * sampled elsewhere. `start` is NULL, or an application that is about to start and is added without a node.
 */
void load_survey_build_snapshot(struct netd *n, struct load_survey *s, json_t *samples,
				const struct placement_app *start);
void load_survey_free(struct load_survey *s);

/* Return the arrays that `netctl load` and `netctl load --apps` show, and that a policy gets. */
json_t *load_survey_nodes_to_json(const struct load_survey *s);
json_t *load_survey_apps_to_json(const struct load_survey *s);

#endif
