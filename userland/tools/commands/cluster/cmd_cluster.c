/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netctl init, token, join, leave, recover and set: cluster membership and settings. Secrets are read from
 * files.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/lib/util/text/trim.h"
#include "userland/lib/util/text/units.h"
#include "userland/tools/netctl.h"

static constexpr int SECRET_MAX = 8192;

static void put_option(struct netctl *c, json_t *args, const char *option, const char *field)
{
	const char *value = netctl_option(c, option);

	if (value)
		json_object_set_new(args, field, json_string(value));
}

/* ---- init ---- */

static int run_init(struct netctl *c)
{
	const char *nodes_min = netctl_option(c, "nodes-min");
	json_t *args = json_object();

	put_option(c, args, "name", "name");
	put_option(c, args, "addr", "addr");
	put_option(c, args, "bearer", "bearer");
	if (nodes_min)
		json_object_set_new(args, "nodes_min", json_integer(atoll(nodes_min)));
	return netctl_change(c, "init", args, "created a single-node cluster:", "node");
}

const struct netctl_command cmd_init = {
	.name = "init",
	.summary = "create a new cluster with this machine as its first node",
	.options = {{"name", "NAME", VALUE_NODE, nullptr, "name of this node (default: the host name)"},
		    {"addr", "IP", VALUE_ADDR, nullptr, "address of this node on the cluster network"},
		    {"bearer", "IF", VALUE_IF, nullptr, "interface for traffic between nodes"},
		    {"nodes-min", "N", VALUE_NUMBER, nullptr,
		     "make `netctl status` warn when fewer than N nodes are up"}},
	.run = run_init,
};

/* ---- token ---- */

static int run_token(struct netctl *c)
{
	const char *ttl = netctl_option(c, "ttl");
	json_t *args = json_object(), *result = nullptr, *o;
	int r;

	if (ttl)
		json_object_set_new(args, "ttl_s", json_integer(netctl_seconds(ttl)));
	r = netctl_request(c, "token", args, nullptr, &result);
	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	if (!netctl_json(c, result)) {
		printf("%s\n", field_text(o, "token"));
		if (print_is_tty())
			fprintf(stderr,
				"Valid until %s. On the new machine, run: netctl join ADDR --token-file "
				"FILE\n",
				field_string(o, "expires") ?: "it expires");
	}
	json_decref(result);
	return EXIT_OK;
}

const struct netctl_command cmd_token = {
	.name = "token",
	.summary = "create a temporary token that lets machines join the cluster",
	.options = {{"ttl", "TIME", VALUE_PERIOD, nullptr,
		     "lifetime of the secret token (default: 1h, at most 30d)"}},
	.run = run_token,
};

/* ---- join ---- */

/* Read a secret from a file, or from stdin for "-". Prints an error and returns NULL on failure. */
static char *read_secret(const char *path)
{
	bool is_stdin = !strcmp(path, "-");
	_free_ char *text = is_stdin ? text_read(stdin, SECRET_MAX) : text_read_path(path, SECRET_MAX);
	const char *why = text		   ? "the input is empty"
			  : errno == EFBIG ? "the input is too long for a token or key"
					   : text_strerror(errno);

	if (text)
		typed_secret(text);
	if (text && *text)
		return take_ptr(text);
	print_error(EXIT_FAILED, "provide the output of `netctl token` or the cluster's key file", "%s: %s",
		    is_stdin ? "standard input" : path, why);
	return nullptr;
}

static int run_join(struct netctl *c)
{
	const char *token = netctl_option(c, "token-file"), *key = netctl_option(c, "key-file");
	json_t *args = json_object();
	char *secret;
	int r;

	if (token && key) {
		json_decref(args);
		return print_error(EXIT_USAGE, "use only one of them",
				   "join: --token-file and --key-file are mutually exclusive");
	}
	if (!netctl_put_host(args, c->arg[0])) {
		json_decref(args);
		return EXIT_USAGE;
	}
	if (token || key) {
		secret = read_secret(token ?: key);
		if (!secret) {
			json_decref(args);
			return EXIT_FAILED;
		}
		json_object_set_new(args, token ? "token" : "key", json_string(secret));
		explicit_bzero(secret, strlen(secret));
		free(secret);
	}
	put_option(c, args, "name", "name");
	put_option(c, args, "addr", "my_addr");
	put_option(c, args, "bearer", "bearer");
	if (netctl_option(c, "witness"))
		json_object_set_new(args, "witness", json_true());
	if (netctl_option(c, "no-vote"))
		json_object_set_new(args, "no_vote", json_true());
	netctl_slow(c, "netctl: joining the cluster through %s ...", c->arg[0]);
	r = netctl_change(c, "join", args, "joined the cluster as", "node");
	return r;
}

const struct netctl_command cmd_join = {
	.name = "join",
	.summary = "join an existing cluster through one of its nodes",
	.args = {{.value = "ADDR[:PORT]", .kind = VALUE_PEER}},
	.options = {{"token-file", "FILE", VALUE_FILE, nullptr,
		     "file with the output of `netctl token`, or - for standard input"},
		    {"key-file", "FILE", VALUE_FILE, nullptr, "a copy of the cluster's /etc/netssi/key"},
		    {"name", "NAME", VALUE_NODE, nullptr, "name of this node (default: the host name)"},
		    {"addr", "IP", VALUE_ADDR, nullptr, "address of this node on the cluster network"},
		    {"bearer", "IF", VALUE_IF, nullptr, "interface for traffic between nodes"},
		    {"witness", nullptr, VALUE_NONE, nullptr,
		     "only vote; serve no VIPs and run no applications"},
		    {"no-vote", nullptr, VALUE_NONE, nullptr, "never vote; for a machine that has no disk"}},
	.run = run_join,
};

/* ---- leave ---- */

static int run_leave(struct netctl *c)
{
	json_t *args = json_object();

	if (c->arg[0])
		json_object_set_new(args, "node", json_string(c->arg[0]));
	if (netctl_option(c, "force"))
		json_object_set_new(args, "force", json_true());
	netctl_slow(c, "netctl: waiting for the cluster to confirm the removal ...");
	return netctl_change(c, "leave", args, "left the cluster:", "node");
}

const struct netctl_command cmd_leave = {
	.name = "leave",
	.summary = "remove this node, or a failed one, from the cluster",
	.args = {{.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {{"force", nullptr, VALUE_NONE, nullptr,
		     "give up the node's applications, connections and data, remove the last node, or remove "
		     "a node that is "
		     "up but does not respond"},
		    ACCEPT_OPTION},
	.run = run_leave,
};

/* ---- recover ---- */

static void print_names(const char *before, json_t *names)
{
	json_t *name;
	size_t i;

	if (json_array_size(names))
		printf("%s", before);
	json_array_foreach(names, i, name) printf(" %s", json_string_value(name) ?: "?");
	if (json_array_size(names))
		printf("\n");
}

static int run_recover(struct netctl *c)
{
	json_t *args = json_object(), *result = nullptr, *o;
	int r;

	if (netctl_option(c, "force"))
		json_object_set_new(args, "force", json_true());
	r = netctl_request(c, "recover", args, nullptr, &result);
	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	if (!netctl_json(c, result)) {
		printf("rebuilt the cluster from this node's copy of the state\n");
		print_names("nodes given up as lost:", json_object_get(o, "given_up"));
		print_names("nodes that will rejoin automatically:", json_object_get(o, "rejoining"));
	}
	json_decref(result);
	return EXIT_OK;
}

const struct netctl_command cmd_recover = {
	.name = "recover",
	.summary = "rebuild the cluster from this node after most voters are permanently lost",
	.options = {{"force", nullptr, VALUE_NONE, nullptr,
		     "perform the recovery; without this option, only describe the risk"}},
	.run = run_recover,
};

/* ---- set ---- */

static int list_settings(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"SETTING", "key", TABLE_BOLD, nullptr},
		{"VALUE", "value", TABLE_RIGHT, nullptr},
		{"DEFAULT", "default", TABLE_RIGHT, nullptr},
		{"WHAT", "text", 0, nullptr},
	};

	return netctl_list(c, "settings", nullptr, columns, ARRAY_SIZE(columns), "no settings");
}

/* Print only the value, for use in scripts. */
static int show_setting(struct netctl *c, const char *key)
{
	json_t *result = nullptr, *one;
	char *value = nullptr;
	int r = netctl_request(c, "settings", nullptr, nullptr, &result);

	if (r != EXIT_OK)
		return r;
	for (size_t i = json_array_size(result); i--;)
		if (strcmp(field_text(json_array_get(result, i), "key"), key))
			json_array_remove(result, i);
	one = json_array_get(result, 0);
	if (!one)
		r = print_error(EXIT_FAILED, "list the settings with `netctl set`",
				"there is no setting '%s'", key);
	else if (!netctl_json(c, result))
		puts(value = table_text(json_object_get(one, "value"), 0));
	free(value);
	json_decref(result);
	return r;
}

/* netd takes durations as plain milliseconds, and explains any other value. */
static json_t *setting_value(const char *key, const char *text)
{
	int64_t ms = strcmp(strrchr(key, '_') ?: "", "_ms") ? -1 : units_ms(text, 1);

	return ms < 0 ? json_string(text) : json_sprintf("%lld", (long long)ms);
}

static int run_set(struct netctl *c)
{
	if (!c->arg[0])
		return list_settings(c);
	if (!c->arg[1])
		return show_setting(c, c->arg[0]);
	return netctl_change(c, "set",
			     json_pack("{s:s, s:o}", "key", c->arg[0], "value",
				       setting_value(c->arg[0], c->arg[1])),
			     "changed:", "key");
}

const struct netctl_command cmd_set = {
	.name = "set",
	.summary = "change a cluster setting, show its value, or list all settings",
	.args = {{.value = "KEY", .kind = VALUE_SETTING, .optional = true},
		 {.value = "VALUE", .kind = VALUE_TEXT, .optional = true}},
	.run = run_set,
};
