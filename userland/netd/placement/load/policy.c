// SPDX-License-Identifier: GPL-2.0
#include "policy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "child.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"

struct run {
	struct netd *netd;
	struct load_survey *survey;
	enum rules_occasion occasion;
	const struct placement_app *app;
	policy_fn *done;
	void *arg;
};

/* ---- failures, published for `netctl status` on every node ---- */

static void on_published(void *arg, const struct member_error *error)
{
	/* The next cycle repeats a write that failed. */
}

bool placement_set_cluster_conf_key(struct netd *n, const char *key, const char *value)
{
	char old[POLICY_PROBLEM_SIZE];

	if (!strcmp(value, member_get_setting(n->member, key, old, sizeof(old)) ?: "-"))
		return false;
	member_set_setting(n->member, key, value, on_published, nullptr);
	return true;
}

const char *placement_policy_last_error(struct netd *n, uint32_t node, char text[POLICY_PROBLEM_SIZE])
{
	char key[32];

	snprintf(key, sizeof(key), "policy/%u", node);
	return member_get_setting(n->member, key, text, POLICY_PROBLEM_SIZE) && strcmp(text, "-") ? text
												  : nullptr;
}

static void set_problem(struct netd *n, const char *text)
{
	char key[32];

	snprintf(key, sizeof(key), "policy/%u", member_own_node_number(n->member));
	if (placement_set_cluster_conf_key(n, key, text ?: "-") && text)
		log_warn(POLICY_PATH " %s", text);
}

/* ---- the answer ---- */

/* Copies text from the policy as printable ASCII, which stays valid when it is truncated. */
static void copy_text(char *out, size_t size, const char *text)
{
	snprintf(out, size, "%s", text);
	for (; *out; out++)
		if (*out < ' ' || *out > '~')
			*out = '?';
}

struct placement_move placement_policy_parse_move(const struct placement_snapshot *p, json_t *move)
{
	struct placement_move m = {.app = placement_find_app(p, field_string(move, "app")),
				   .to = placement_find_node_by_name(p, field_string(move, "to"))};

	copy_text(m.reason, sizeof(m.reason), field_string(move, "reason") ?: "the policy chose the node");
	return m;
}

/*
 * Checks the moves from the i-th on, each in the state that the earlier ones produce, and then restores the
 * snapshot. Returns false and describes the first invalid move in `why`.
 */
static bool check_moves(struct run *r, json_t *moves, size_t i, char why[POLICY_PROBLEM_SIZE])
{
	const struct placement_snapshot *p = &r->survey->plan;
	struct placement_move m = placement_policy_parse_move(p, json_array_get(moves, i)), back;
	const char *wrong, *held;
	bool valid;

	if (i == json_array_size(moves))
		return true;
	if (!m.app || !m.to || (r->app && (strcmp(m.app->name, r->app->name) || i))) {
		snprintf(why, POLICY_PROBLEM_SIZE, "names an invalid application or node in move %zu", i + 1);
		return false;
	}
	held = m.app->held;
	wrong = placement_why_node_refuses_app(p, r->app ?: m.app, m.to, r->occasion)
			?: r->app ? nullptr
				  : placement_why_app_is_immovable(m.app);
	if (wrong) {
		snprintf(why, POLICY_PROBLEM_SIZE, "cannot place %.63s on %.63s: %.100s", m.app->name,
			 m.to->name, wrong);
		return false;
	}
	if (r->app)
		return check_moves(r, moves, i + 1, why);
	back = (struct placement_move){.app = m.app, .to = m.app->node};
	placement_account_for_move(&m);
	valid = check_moves(r, moves, i + 1, why);
	placement_account_for_move(&back);
	m.app->held = held;
	return valid;
}

static void on_answer(void *arg, const struct spawn_result *result)
{
	const char *failure = result->failure;
	_free_ struct run *r = arg;
	json_t *answer = json_loads(result->output, 0, nullptr), *moves = json_object_get(answer, "moves");
	char why[POLICY_PROBLEM_SIZE];

	if (!r->netd->datapath)
		failure = "was interrupted";
	else if (!failure && (!json_is_array(moves) || json_array_size(moves) > 1000))
		failure = "did not print a JSON object with an array of at most 1000 \"moves\"";
	else if (!failure && !check_moves(r, moves, 0, why))
		failure = why;
	if (r->netd->datapath)
		set_problem(r->netd, failure);
	r->done(r->arg, failure ? nullptr : answer, failure);
	json_decref(answer);
}

/* ---- the question ---- */

/* Lists the nodes that the policy may choose for the application on this occasion. */
static json_t *candidates(const struct run *r, const struct placement_app *app)
{
	const struct placement_snapshot *p = &r->survey->plan;
	bool open = r->app ? app == r->app : !placement_why_app_is_immovable(app);
	json_t *names = json_array();

	for (size_t i = 0; open && i < p->n_nodes; i++)
		if (!placement_why_node_refuses_app(p, app, &p->nodes[i], r->occasion))
			json_array_append_new(names, json_string(p->nodes[i].name));
	return names;
}

static char *question(const struct run *r)
{
	static const char *const occasions[] = {[RULES_START] = "start",
						[RULES_MIGRATE] = "migrate",
						[RULES_DRAIN] = "drain",
						[RULES_BALANCE] = "balance"};
	const struct placement_snapshot *p = &r->survey->plan;
	json_t *nodes = load_survey_nodes_to_json(r->survey), *apps = load_survey_apps_to_json(r->survey), *q;
	char *text;

	for (size_t i = 0; i < p->n_nodes; i++)
		json_object_set_new(json_array_get(nodes, i), "overloaded_rounds",
				    json_integer(p->nodes[i].hot));
	for (size_t i = 0; i < p->n_apps; i++)
		json_object_set_new(json_array_get(apps, i), "candidates", candidates(r, &p->apps[i]));
	q = json_pack("{ss ss* si si so so}", "occasion", occasions[r->occasion], "app",
		      r->app ? r->app->name : nullptr, "cpu_high", (int)p->cpu_high, "memory_high",
		      (int)p->memory_high, "nodes", nodes, "apps", apps);
	text = json_dumps(q, JSON_COMPACT);
	json_decref(q);
	return text;
}

void placement_policy_run_program(struct netd *n, struct load_survey *s, enum rules_occasion occasion,
				  const struct placement_app *app, policy_fn *done, void *arg)
{
	_free_ char *input = nullptr;
	struct run *r;

	if (access(POLICY_PATH, F_OK) < 0) {
		set_problem(n, nullptr);
		done(arg, nullptr, nullptr);
		return;
	}
	r = must(malloc(sizeof(*r)));
	*r = (struct run){n, s, occasion, app, done, arg};
	input = question(r);
	placement_spawn_operator_program(n->loop, POLICY_PATH, nullptr, input, on_answer, r);
}

/* ---- clearing a failure on a node that does not run the policy regularly ---- */

static void on_rechecked(void *survey, json_t *answer, const char *failure)
{
	load_survey_free(survey);
	free(survey);
}

static void on_recheck_samples(void *arg, json_t *samples)
{
	struct load_survey *s = samples ? must(malloc(sizeof(*s))) : nullptr;

	if (!s)
		return;
	load_survey_build_snapshot(arg, s, samples, nullptr);
	placement_policy_run_program(arg, s, RULES_BALANCE, nullptr, on_rechecked, s);
}

void placement_policy_dry_run_if_failed(struct netd *n)
{
	char text[POLICY_PROBLEM_SIZE];

	if (placement_policy_last_error(n, member_own_node_number(n->member), text))
		load_survey_request_samples(n, 0, SURVEY_RECENT_MS, on_recheck_samples, n);
}
