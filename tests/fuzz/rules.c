// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser of placement rules, which come from requests and checkpoints. Valid rules must round-trip. */
#include <jansson.h>
#include <string.h>

#include "fuzz.h"
#include "userland/lib/proto/app_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *json = json_loadb((const char *)data, size, 0, NULL), *copy;
	struct app_rules rules = {.move = RULE_MOVE_AUTO}, again = {0};

	app_rules_parse(json, &rules);
	app_rules_check(&rules, RULES_START, "n1", true);
	copy = app_rules_json(&rules);
	fuzz_check(copy && !app_rules_parse(copy, &again));
	fuzz_check(!rules.job || !memcmp(&rules, &again, sizeof(rules)));
	json_decref(copy);
	json_decref(json);
	return 0;
}
