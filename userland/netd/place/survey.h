/* SPDX-License-Identifier: GPL-2.0 */
/* Combines the replicated tables with the nodes' samples (load.h) into a snapshot for the planner. */
#ifndef SSI_PLACE_SURVEY_H
#define SSI_PLACE_SURVEY_H

#include <jansson.h>

#include "plan.h"

struct netd;

#define SURVEY_RECENT_MS 3000 /* a window that describes the present load */

struct survey {
	struct placement_snapshot plan;
	json_t *samples; /* {NODE: sample or {"error"}} */
};

/* `samples` is borrowed. It is NULL if netd is shutting down. */
typedef void survey_fn(void *arg, json_t *samples);
/*
 * Gets the samples of all nodes, or reuses the previous ones if they are younger than `age_ms`. `done` may
 * be called before this returns.
 */
void survey_ask(struct netd *n, unsigned int age_ms, unsigned int window_ms, survey_fn *done, void *arg);

/*
 * An application's load counts on the node where it runs now or to which it is migrating, even if it was
 * sampled elsewhere. `start` is NULL, or an application that is about to start and is added without a node.
 */
void survey_build(struct netd *n, struct survey *s, json_t *samples, const struct placement_app *start);
void survey_free(struct survey *s);

/* Return the arrays that `netctl load` and `netctl load --apps` show, and that a policy gets. */
json_t *survey_nodes_json(const struct survey *s);
json_t *survey_apps_json(const struct survey *s);

#endif
