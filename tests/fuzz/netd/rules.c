// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the JSON objects that decide where an application may run: placement rules, which come from requests and
 * checkpoints, and the probes that the source of a migration asks of its target. Valid rules must round-trip.
 */
#include <errno.h>
#include <jansson.h>
#include <net/if.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/proto/options/app_rules.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/kernel_probes.h"

/* Stubs, so that the probes create no socket and load no module. */
int socket(int family, int type, int protocol)
{
	errno = family & 1 ? EAFNOSUPPORT : EACCES;
	return -1;
}

bool unix_name_taken(int above, const char *last)
{
	return *last & 1;
}

unsigned int if_nametoindex(const char *name)
{
	return (unsigned int)strlen(name);
}

void move_check_add(json_t *list, enum error_kind kind, const char *path, const char *remedy,
		    const char *reason)
{
	fuzz_check(kind && path && *remedy && *reason);
}

static void run_probes(json_t *needs)
{
	const char *key;
	json_t *need;

	json_object_foreach(needs, key, need)
	{
		if (*key == '*')
			move_check_requirement_by_probing(NULL, key + 1, need, true);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *json = json_loadb((const char *)data, size, 0, NULL), *copy;
	struct app_rules rules = {.move = RULE_MOVE_AUTO}, again = {0};

	app_rules_parse(json, &rules);
	app_rules_check(&rules, RULES_START, "n1", true);
	copy = app_rules_json(&rules);
	fuzz_check(copy && !app_rules_parse(copy, &again));
	fuzz_check(!rules.job || !memcmp(&rules, &again, sizeof(rules)));
	run_probes(json);
	json_decref(copy);
	json_decref(json);
	return 0;
}
