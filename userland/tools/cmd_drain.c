/* SPDX-License-Identifier: GPL-2.0 */
/* netctl drain, resume: a node without applications. Progress goes to stderr, the result to stdout. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/print.h"
#include "userland/tools/hanging.h"
#include "userland/tools/netctl.h"

static const char *text_of(json_t *o, const char *field)
{
	return json_string_value(json_object_get(o, field)) ?: "-";
}

static void print_progress(struct netctl *c, json_t *event)
{
	const char *what = text_of(event, "what");
	long long left = json_integer_value(json_object_get(event, "left"));

	if (c->json)
		return;
	if (!strcmp(what, "moving"))
		fprintf(stderr, "  %s to %s ...\n", text_of(event, "app"), text_of(event, "to"));
	else
		fprintf(stderr, "  %s %s, %lld left\n", text_of(event, "app"), what, left);
}

static int print_drained(json_t *o)
{
	json_t *stayed = json_object_get(o, "stayed"), *moved = json_object_get(o, "moved"), *a;
	const char *node = text_of(o, "node");
	size_t i;

	json_array_foreach(json_object_get(o, "idle"), i, a)
		printf("%s is idle: it stays, the other servers of its ports have all clients\n",
		       json_string_value(a));
	json_array_foreach(json_object_get(o, "fronts"), i, a)
		printf("%s is the front of %s now\n", text_of(a, "front"), text_of(a, "addr"));
	json_array_foreach(stayed, i, a)
		printf("%s stays: %s; %s\n", text_of(a, "app"), text_of(a, "reason"), text_of(a, "remedy"));
	if (json_array_size(stayed))
		return print_error(EXIT_FAILED, "follow the remedies, then drain it again",
				   "%s takes no more applications, but %zu stayed", node,
				   json_array_size(stayed));
	if (json_is_false(json_object_get(o, "changed")))
		printf("unchanged\n");
	else
		printf("%s is drained: %zu %s moved away\n", node, json_array_size(moved),
		       json_array_size(moved) == 1 ? "application" : "applications");
	return EXIT_OK;
}

/* The one that is named, or our own. An exit status, after a line. */
static int find_node(struct netctl *c, char node[64])
{
	json_t *result = NULL, *o;
	bool known = !c->arg[0];
	int r = netctl_request(c, known ? "status" : "nodes", NULL, NULL, &result);
	size_t i;

	snprintf(node, 64, "%s", c->arg[0] ?: text_of(json_array_get(result, 0), "node"));
	json_array_foreach(result, i, o) known |= strcmp(text_of(o, "node"), node) == 0;
	json_decref(result);
	return r != EXIT_OK || known
		       ? r
		       : print_error(EXIT_FAILED, "`netctl nodes` lists them", "%s: no such node", node);
}

static void print_hanging(struct netctl *c, json_t *list, const char *node)
{
	if (c->json || !json_array_size(list))
		return;
	fprintf(stderr, "what applications elsewhere have on %s, and lose when it boots:\n", node);
	hanging_print(list, node);
}

/* Those that leave it may have something there only now. */
static void look_again(struct netctl *c, json_t *before, const char *node, json_t *result)
{
	json_t *now = NULL;

	if (hanging_on(c, node, &now) != EXIT_OK)
		return;
	if (!json_equal(before, now))
		print_hanging(c, now, node);
	json_object_set_new(json_array_get(result, 0), "hanging", now);
}

/* The addresses that had their front on the node and have another now. `before`: of `vips`. */
static json_t *fronts_moved(struct netctl *c, json_t *before, const char *node)
{
	json_t *moved = json_array(), *now = NULL, *was, *is;
	size_t i, j;

	json_array_foreach(before, i, was)
	{
		if (strcmp(text_of(was, "front"), node) ||
		    (!now && netctl_request(c, "vips", NULL, NULL, &now) != EXIT_OK))
			continue;
		json_array_foreach(now, j, is) if (!strcmp(text_of(is, "addr"), text_of(was, "addr")) &&
						   *text_of(is, "front") &&
						   strcmp(text_of(is, "front"), node))
			json_array_append_new(moved, json_pack("{ss ss}", "addr", text_of(is, "addr"),
							       "front", text_of(is, "front")));
	}
	json_decref(now);
	return moved;
}

static int drain(struct netctl *c, json_t *vips, json_t *before, const char *node)
{
	json_t *args = json_object(), *result = NULL, *o;
	int r;

	if (c->arg[0])
		json_object_set_new(args, "node", json_string(c->arg[0]));
	if (netctl_option(c, "until-boot"))
		json_object_set_new(args, "until_boot", json_true());
	netctl_goes_on(c,
		       "netctl: the move that is under way goes on, and the node takes no applications; the "
		       "same command moves the others");
	r = netctl_request(c, "drain", args, print_progress, &result);
	if (r != EXIT_OK)
		return r;
	look_again(c, before, node, result);
	o = json_array_get(result, 0);
	json_object_set_new(o, "fronts", fronts_moved(c, vips, node));
	if (netctl_json(c, result))
		r = json_array_size(json_object_get(o, "stayed")) ? EXIT_FAILED : EXIT_OK;
	else
		r = print_drained(o);
	json_decref(result);
	return r;
}

static int run_drain(struct netctl *c)
{
	json_t *hanging = NULL, *vips = NULL;
	char node[64];
	int r = find_node(c, node) ?: hanging_on(c, node, &hanging) ?: netctl_request(c, "vips", NULL, NULL, &vips);

	if (r == EXIT_OK) {
		print_hanging(c, hanging, node);
		r = drain(c, vips, hanging, node);
	}
	json_decref(vips);
	json_decref(hanging);
	return r;
}

const struct netctl_command cmd_drain = {
	.name = "drain",
	.summary = "move all applications away from a node and keep it free of them",
	.args = {{.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {{"until-boot", NULL, VALUE_NONE, NULL, "only until the node boots again"}},
	.run = run_drain,
};

static int run_resume(struct netctl *c)
{
	json_t *args = json_object();

	if (c->arg[0])
		json_object_set_new(args, "node", json_string(c->arg[0]));
	return netctl_change(c, "resume", args, "takes applications again:", "node");
}

const struct netctl_command cmd_resume = {
	.name = "resume",
	.summary = "end the drain of a node",
	.args = {{.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.run = run_resume,
};
