// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/switches.h"

#include <string.h>

#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"

#define FIELD(name) offsetof(struct run_opts, name)

static const struct run_switch {
	const char *flag;
	size_t offset;
	const char *option;   /* NULL if netd sets it; such rows come last */
	const char *off, *on; /* NULL if the option has no value */
} switches[] = {
	{"detached", FIELD(detach), "detach"},
	{"standby", FIELD(standby), "standby"},
	{"ipc-host", FIELD(ipc_host), "ipc", "own", "host"},
	{"source-node", FIELD(source_node), "source", "vip", "node"},
	{"calls-all", FIELD(calls_all), "calls", "movable", "all"},
	{"by-client", FIELD(by_client), "affinity", "connection", "client"},
	{"follows", FIELD(follows)},
	{"service", FIELD(service)},
	{NULL},
};

static bool is_on(const struct run_opts *o, const struct run_switch *s)
{
	return *(const bool *)((const char *)o + s->offset);
}

static void set_switch(struct run_opts *o, const struct run_switch *s, bool on)
{
	*(bool *)((char *)o + s->offset) = on;
}

const char *switch_name(size_t index, bool *has_value)
{
	*has_value = switches[index].on;
	return switches[index].option;
}

bool switch_parse(struct run_opts *o, const char *name, const char *value)
{
	const struct run_switch *s = switches;

	while (strcmp(s->option, name))
		s++;
	if (s->on && strcmp(value, s->on) && strcmp(value, s->off)) {
		log_err("--%s %s: use %s or %s", name, value, s->off, s->on);
		return false;
	}
	set_switch(o, s, !s->on || !strcmp(value, s->on));
	return true;
}

json_t *switches_to_flags(const struct run_opts *o)
{
	json_t *flags = json_array();

	for (const struct run_switch *s = switches; s->flag; s++)
		if (is_on(o, s))
			json_array_append_new(flags, json_string(s->flag));
	if (o->local_tcp >= LOCAL_TCP_AUTO)
		json_array_append_new(flags, json_string(o->local_tcp == LOCAL_TCP_SPIN ? "local-tcp-spin"
											: "local-tcp"));
	return flags;
}

void switches_from_hello(struct run_opts *o, json_t *hello)
{
	for (const struct run_switch *s = switches; s->flag; s++)
		set_switch(o, s, field_contains(hello, "flags", s->flag));
	o->local_tcp = field_contains(hello, "flags", "local-tcp-spin") ? LOCAL_TCP_SPIN
		       : field_contains(hello, "flags", "local-tcp")	? LOCAL_TCP_AUTO
									: LOCAL_TCP_PLAIN;
}

json_t *switches_to_words(const struct run_opts *o)
{
	json_t *words = json_array();

	for (const struct run_switch *s = switches; s->option; s++) {
		if (s->on || is_on(o, s))
			json_array_append_new(words, json_sprintf("--%s", s->option));
		if (s->on)
			json_array_append_new(words, json_string(is_on(o, s) ? s->on : s->off));
	}
	return words;
}
