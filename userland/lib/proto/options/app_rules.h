/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An application's placement rules (`netctl rules`) and a job's reservation. In requests, in the
 * supervisor's hello and in checkpoints they are a JSON object in which every member is optional. The
 * strings are the arguments of the ssi-run options of the same names:
 *
 *   {"move":"auto|manual|never", "checkpoint":"yes|no", "nodes":"n1,n2", "apart":"GROUP",
 *    "job":true, "cpus":N, "memory":BYTES}
 *
 * These functions do no I/O.
 */
#ifndef SSI_APP_RULES_H
#define SSI_APP_RULES_H

#include <stdint.h>

struct json_t;

enum rule_move : uint8_t {
	RULE_MOVE_UNSET, /* an older release started the application or wrote its record; acts as manual */
	RULE_MOVE_AUTO,
	RULE_MOVE_MANUAL,
	RULE_MOVE_NEVER,
};

/* This is part of a replicated value (struct app_record), so its layout is fixed. */
struct app_rules {
	enum rule_move move;
	uint8_t no_checkpoint;
	uint8_t job;
	uint8_t pad;
	uint32_t cpus;	 /* reserved by a job */
	uint64_t memory; /* bytes reserved by a job */
	char apart[64];	 /* anti-affinity group; "": none */
	char nodes[256]; /* comma-separated names; "": all nodes */
};
static_assert(sizeof(struct app_rules) == 336);

/*
 * Overwrites the fields of *rules for which `json` (may be NULL) has a member. Returns NULL, or a message
 * that names the invalid option; *rules is then unchanged.
 */
const char *app_rules_parse(struct json_t *json, struct app_rules *rules);
/* Returns a new object with all four strings, and with the reservation of a job. */
struct json_t *app_rules_json(const struct app_rules *rules);
/* Returns true if the rules restrict more than the balancer. */
bool app_rules_strict(const struct app_rules *rules);

enum rules_occasion {
	RULES_START, /* also a restore */
	RULES_MIGRATE,
	RULES_DRAIN,
	RULES_BALANCE,
	RULES_CHECKPOINT,
};

enum rules_verdict {
	RULES_ALLOW,
	RULES_NO_CHECKPOINT,
	RULES_NO_MOVE,
	RULES_ONLY_MANUAL,
	RULES_OTHER_NODES,
	RULES_NOT_APART, /* all other rules are met, so a drain may proceed as a last resort */
};

/*
 * Decides whether the application may run on `node`; NULL checks only the rules that apply to all nodes.
 * `rival` is true if another application of its group runs on that node or is migrating to it.
 */
enum rules_verdict app_rules_check(const struct app_rules *rules, enum rules_occasion occasion,
				   const char *node, bool rival);
/* Describes a verdict other than RULES_ALLOW. */
const char *app_rules_text(enum rules_verdict verdict);

#endif
