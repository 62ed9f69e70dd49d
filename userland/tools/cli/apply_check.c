// SPDX-License-Identifier: GPL-2.0
/* Validation of the commands in a file; see apply_check.h. */
#include "apply_check.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include <ssi/dip.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/service/service_text.h"

#define DEFAULT_WEIGHT 100

/* Return the object o[key], creating it if necessary. */
static json_t *child(json_t *o, const char *key)
{
	if (!json_object_get(o, key))
		json_object_set_new(o, key, json_object());
	return json_object_get(o, key);
}

/* ---- the model ---- */

static json_t *claims_of(struct apply_model *m, const char *vip, int port, const char *proto)
{
	char key[32];

	snprintf(key, sizeof(key), "%d/%s", port, proto);
	return child(child(m->ports, vip), key);
}

static void add_claim(json_t *claims, const char *node, const char *app, bool shared, json_t *weight)
{
	json_object_set_new(claims, node,
			    json_pack("{ss sb sO*}", "app", app, "shared", shared, "weight", weight));
}

static bool is_shared(json_t *claim)
{
	return field_true(claim, "shared");
}

static size_t count_shared(struct apply_model *m)
{
	json_t *ports, *claims;
	const char *vip, *port;
	size_t n = 0;

	json_object_foreach(m->ports, vip, ports)
	{
		json_object_foreach(ports, port, claims)
			n += is_shared(json_object_iter_value(json_object_iter(claims)));
	}
	return n;
}

static int load_rows(struct netctl *c, const char *cmd, const char *key, json_t *into)
{
	json_auto_t *rows = nullptr;
	const int r = netctl_request(c, cmd, json_pack("{sb}", "given", true), nullptr, &rows);

	for (size_t i = 0; i < json_array_size(rows); i++)
		json_object_set(into, field_text(json_array_get(rows, i), key), json_array_get(rows, i));
	return r;
}

int apply_model_load(struct netctl *c, struct apply_model *m)
{
	json_t *vips = nullptr, *ports = nullptr, *o;
	int r = netctl_check(c, "catch-up", nullptr) ?: netctl_request(c, "vips", nullptr, nullptr, &vips)
			?: netctl_request(c, "ports", nullptr, nullptr, &ports);
	size_t i;

	*m = (struct apply_model){.vips = json_object(),
				  .ports = json_object(),
				  .settings = json_object(),
				  .given_vips = json_object(),
				  .volumes = json_object(),
				  .services = json_object(),
				  .earlier = json_object()};
	json_array_foreach(vips, i, o) json_object_set_new(m->vips, field_text(o, "addr"), json_true());
	json_array_foreach(ports, i, o)
	{
		if (*field_text(o, "vip"))
			add_claim(claims_of(m, field_text(o, "vip"), (int)field_int(o, "port"),
					    field_text(o, "proto")),
				  field_text(o, "node"), field_text(o, "app"), json_object_get(o, "weight"),
				  json_object_get(o, "weight"));
	}
	json_decref(vips);
	json_decref(ports);
	r = r ?: load_rows(c, "settings", "key", m->settings) ?: load_rows(c, "vips", "addr", m->given_vips);
	return r ?: load_rows(c, "volumes", "volume", m->volumes) ?: load_rows(c, "services", "service", m->services);
}

void apply_model_free(struct apply_model *m)
{
	json_decref(m->check);
	json_t *const all[] = {m->new_volumes, m->vips,	    m->ports,	m->settings,  m->given_vips,
			       m->volumes,     m->services, m->earlier, m->difference};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		json_decref(all[i]);
}

/* ---- VIPs ---- */

/* Return true if `args` changes at most the mode and the data path of a VIP that an earlier line adds. */
static bool same_vip(json_t *earlier, json_t *args)
{
	return (int)field_int(earlier, "prefix") == (int)field_int(args, "prefix") &&
	       (!*field_text(args, "dev") || field_equals(earlier, "dev", field_text(args, "dev"))) &&
	       (!*field_text(earlier, "mac") || !*field_text(args, "mac") ||
		!strcasecmp(field_text(earlier, "mac"), field_text(args, "mac")));
}

/* An option that is not given leaves an existing VIP as it is. */
static bool changes_vip(json_t *row, json_t *args)
{
	static const char *const keys[] = {"mode", "datapath"};
	bool changes = false;
	json_t *name;
	size_t at;

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		changes |= *field_text(args, keys[i]) &&
			   !field_equals(row, keys[i], field_text(args, keys[i]));
	json_array_foreach(json_object_get(row, "withheld"), at, name)
	{
		changes |= field_true(args, "publish_all") ||
			   field_contains(args, "publish", json_string_value(name) ?: "");
	}
	return changes;
}

static int check_vip_add(struct netctl *c, struct apply_model *m, json_t *args)
{
	const char *addr = field_text(args, "addr");
	json_t *known = json_object_get(m->vips, addr);

	m->changes = !known ||
		     changes_vip(json_is_object(known) ? known : json_object_get(m->given_vips, addr), args);
	if (json_is_object(known))
		return same_vip(known, args)
			       ? EXIT_OK
			       : print_error(EXIT_FAILED, "remove one of the lines",
					     "an earlier line adds %s with different parameters", addr);
	if (!known && json_object_size(m->vips) >= DIP_VIPS_MAX)
		return print_error(EXIT_FAILED, "remove one with `vip del` first",
				   "the cluster would have more than %d VIPs", DIP_VIPS_MAX);
	if (!known)
		json_object_set(m->vips, addr, args);
	json_object_set_new(args, "deleted", json_boolean(!known));
	return netctl_check(c, "vip-add-check", json_incref(args));
}

static int check_vip_del(struct apply_model *m, json_t *args)
{
	m->changes = json_object_del(m->vips, field_text(args, "addr")) == 0;
	json_object_del(m->ports, field_text(args, "addr"));
	return EXIT_OK;
}

/* ---- ports ---- */

typedef int port_fn(json_t *claims, int port, json_t *args);

static int pin(json_t *claims, int port, json_t *args)
{
	const char *wanted = field_text(args, "node"), *node;
	bool shared = field_true(args, "share");
	json_auto_t *usual = json_integer(DEFAULT_WEIGHT);
	json_t *claim;

	json_object_foreach(claims, node, claim)
	{
		const char *app = field_text(claim, "app");
		bool same_node = !strcmp(node, wanted);

		if (is_shared(claim) && !shared)
			return print_error(EXIT_FAILED, "add --share, or remove the backends first",
					   "port %d is load-balanced across several nodes", port);
		if (*app && (same_node || !is_shared(claim)))
			return print_error(EXIT_FAILED, "stop that application, or choose another port",
					   "port %d belongs to %s on node %s", port, app, node);
		if (!is_shared(claim) && (shared || !same_node))
			return print_error(EXIT_FAILED, "remove the pin with `port del` first",
					   "port %d is already pinned to node %s", port, node);
	}
	add_claim(claims, wanted, "", shared, !shared ? nullptr : json_object_get(args, "weight") ?: usual);
	return EXIT_OK;
}

static int unpin(json_t *claims, int port, json_t *args)
{
	const char *wanted = field_text(args, "node"), *node;
	json_t *claim;
	void *next;

	json_object_foreach_safe(claims, next, node, claim)
	{
		if (*wanted && strcmp(node, wanted))
			continue;
		if (*field_text(claim, "app"))
			return print_error(EXIT_FAILED, "stop the application instead",
					   "port %d is not pinned; it belongs to %s", port,
					   field_text(claim, "app"));
		json_object_del(claims, node);
	}
	return EXIT_OK;
}

static bool has_pin(struct apply_model *m, const char *vip, int port, json_t *args)
{
	json_t *claim =
		json_object_get(claims_of(m, vip, port, field_text(args, "proto")), field_text(args, "node"));

	return claim && !*field_text(claim, "app");
}

/* As in netd, a port that is already pinned gets a further VIP only if the line names that VIP. */
static bool keeps_other_vips(struct apply_model *m, const char *vip, int port, json_t *args)
{
	const char *other;
	json_t *unused;

	json_object_foreach(m->vips, other, unused)
	{
		if (!*field_text(args, "vip") && has_pin(m, other, port, args))
			return !has_pin(m, vip, port, args);
	}
	return false;
}

/* Call `fn` for each port of each VIP that the command names. */
static int for_each_port(struct apply_model *m, json_t *args, port_fn *fn)
{
	const char *only = field_text(args, "vip"), *vip;
	int first = (int)field_int(args, "port"), last = (int)field_int(args, "last") ?: first, r = EXIT_OK;
	json_t *unused;

	if (*only ? !json_object_get(m->vips, only) : !json_object_size(m->vips))
		return print_error(EXIT_FAILED, "add it with `vip add` on an earlier line",
				   *only ? "%s is not a VIP" : "the cluster has no VIP yet", only);
	json_object_foreach(m->vips, vip, unused)
	{
		if (*only && strcmp(vip, only))
			continue;
		for (int port = first; port <= last && r == EXIT_OK; port++) {
			json_t *claims = claims_of(m, vip, port, field_text(args, "proto"));
			json_auto_t *before = json_copy(claims);

			r = keeps_other_vips(m, vip, port, args) ? EXIT_OK : fn(claims, port, args);
			m->changes |= !json_equal(before, claims);
		}
	}
	return r;
}

static int check_port_add(struct netctl *c, struct apply_model *m, json_t *args)
{
	int r = netctl_check(c, "port-add-check", json_incref(args)) ?: for_each_port(m, args, pin);

	if (r == EXIT_OK && json_object_get(args, "share") && count_shared(m) > DIP_GROUPS)
		return print_error(EXIT_FAILED, "specify fewer ports, or a single VIP",
				   "at most %d ports can be load-balanced, counted once per VIP", DIP_GROUPS);
	return r;
}

static int check_volume_create(struct netctl *c, struct apply_model *m, json_t *args)
{
	m->changes = !json_object_get(m->volumes, field_text(args, "volume"));
	m->new_volumes = m->new_volumes ?: json_object();
	json_object_set_new(m->new_volumes, field_text(args, "volume"), json_true());
	json_object_set_new(args, "dry_run", json_true());
	return netctl_check(c, "volume-create", json_incref(args));
}

static int check_service_add(struct netctl *c, struct apply_model *m, json_t *args)
{
	const char *name = field_text(args, "name");
	json_t *row = json_object_get(m->services, name),
	       *after = json_object_get(json_object_get(args, "definition"), "after");
	json_auto_t *wanted = json_copy(json_object_get(args, "definition")), *none = json_object(),
		    *result = nullptr;
	int r;

	json_object_set(wanted, "instances", json_object_get(args, "instances"));
	m->difference = row ? json_incref(json_object_get(args, "difference"))
			    : service_difference(none, wanted);
	if (field_true(args, "stopped") && field_int(row, "wanted"))
		json_array_append_new(m->difference, json_string("+ --stopped"));
	m->changes = json_array_size(m->difference);
	json_object_set(args, "earlier", m->earlier);
	json_object_set(args, "vips", m->vips);
	json_object_set(args, "volume_follows",
			json_object_get(m->new_volumes,
					field_text(json_object_get(args, "definition"), "volume")));
	r = netctl_query(c, "service-add-check", json_incref(args), &result);
	if (row && m->changes)
		m->check = json_incref(json_array_get(result, 0));
	json_object_set_new(m->earlier, name, json_incref(after) ?: json_array());
	return r;
}

static int check_service_del(struct netctl *c, struct apply_model *m, json_t *args)
{
	int r;

	m->changes = json_object_del(m->services, field_text(args, "name")) == 0;
	json_object_set(args, "earlier", m->earlier);
	r = netctl_check(c, "service-del-check", json_incref(args));
	json_object_set_new(m->earlier, field_text(args, "name"), json_null());
	return r;
}

static int check_set(struct netctl *c, struct apply_model *m, json_t *args)
{
	const char *wanted = field_text(args, "value");
	json_t *row = json_object_get(m->settings, c->arg[0]), *value = json_object_get(row, "value");
	json_auto_t *now = json_is_integer(value) ? json_sprintf("%lld", json_integer_value(value))
						  : json_incref(value);

	m->changes = strcmp(json_string_value(now) ?: "", wanted);
	m->difference = m->changes && now ? json_pack("[s+ s+]", "- ", json_string_value(now), "+ ", wanted)
					  : nullptr;
	json_object_set_new(row, "value", json_string(wanted));
	return netctl_check(c, "set-check", json_incref(args));
}

static int check_request(struct netctl *c, struct apply_model *m, json_t *args)
{
	if (c->command == &cmd_vip_add)
		return check_vip_add(c, m, args);
	if (c->command == &cmd_vip_del)
		return check_vip_del(m, args);
	if (c->command == &cmd_volume_create)
		return check_volume_create(c, m, args);
	if (c->command == &cmd_service_add)
		return check_service_add(c, m, args);
	if (c->command == &cmd_service_del)
		return check_service_del(c, m, args);
	if (c->command == &cmd_port_add)
		return check_port_add(c, m, args);
	if (c->command == &cmd_port_del)
		return netctl_check(c, "port-del-check", json_incref(args)) ?: for_each_port(m, args, unpin);
	return check_set(c, m, args);
}

int apply_check(struct netctl *c, struct apply_model *m)
{
	json_t *args = nullptr, *result = nullptr;
	struct netctl dry = *c;
	int r;

	json_decref(m->difference);
	json_decref(m->check);
	m->difference = m->check = nullptr;
	m->changes = false;
	dry.take = &result;
	dry.take_args = &args;
	r = dry.command->run(&dry) ?: check_request(c, m, args);
	json_decref(args);
	json_decref(result);
	return r;
}
