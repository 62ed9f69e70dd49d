// SPDX-License-Identifier: GPL-2.0
/* See taken_ports.h. */
#include "userland/streams/loopback/link/taken_ports.h"

#include <string.h>

#include "bpf/loopback/loopback_bind.h"
#include "userland/lib/bpf/network/bind_guard.h"
#include "userland/lib/util/log.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/requests.h"

/* A set is an object whose keys are the bytes of the map's keys. */
static void add_home(json_t *set, const char *home, json_t *ports)
{
	const uint64_t number = away_app_number(home);
	json_t *port;
	size_t i;

	if (!number && strcmp(home, requests_node)) /* the table of home numbers is full */
		return;
	json_array_foreach(ports, i, port)
	{
		const uint64_t key = (uint64_t)json_integer_value(port) | number << LOOPBACK_BOUND_HOME_SHIFT;

		json_object_setn_new_nocheck(set, (const char *)&key, sizeof(key), json_null());
	}
}

static int apply_difference(json_t *set, const json_t *besides, bool on)
{
	int err = 0;

	for (void *at = json_object_iter(set); at; at = json_object_iter_next(set, at)) {
		uint64_t key;

		memcpy(&key, json_object_iter_key(at), sizeof(key));
		if (!json_object_getn(besides, (const char *)&key, sizeof(key)))
			err = bind_guard_set(key, on) ?: err;
	}
	return err;
}

void taken_ports_update(json_t *view)
{
	static json_t *applied;
	static int reported;
	json_t *wanted = json_object(), *of_home;
	const char *home;
	int err;

	json_object_foreach(view, home, of_home) add_home(wanted, home, json_object_get(of_home, "ports"));
	apply_difference(applied, wanted, false);
	err = apply_difference(wanted, applied, true);
	if (err && err != reported)
		log_warn("programs can bind localhost ports that are in use on other nodes: %s",
			 strerror(-err));
	reported = err ?: reported;
	json_decref(applied);
	applied = wanted;
}
