// SPDX-License-Identifier: GPL-2.0
/* Cluster settings, stored in the replicated table `conf`. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <ssi/core.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/proto/relay/streams_mode.h"
#include "userland/lib/util/array.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define CONF_KEY_SIZE	64 /* includes the NUL, which is not stored in the table */
#define CONF_VALUE_SIZE 256

static bool conf_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	return key_len < CONF_KEY_SIZE && value_len < CONF_VALUE_SIZE && !memchr(value, 0, value_len);
}

static const struct kddm_set_descriptor conf_type = {
	.id = 2,
	.name = "conf",
	.valid = conf_valid,
};

/* ---- settings ---- */

const char *member_get_setting(struct member *m, const char *key, char *buf, size_t size)
{
	const struct kddm_object *obj = kddm_find_object(m->conf, key, strlen(key));

	if (!obj || obj->value_len >= size)
		return nullptr;
	memcpy(buf, obj->value, obj->value_len);
	buf[obj->value_len] = 0;
	return buf;
}

unsigned int member_get_setting_uint_or_default(struct member *m, const char *key, unsigned int absent)
{
	char text[32], *end;
	unsigned long n;

	if (!member_get_setting(m, key, text, sizeof(text)))
		return absent;
	n = strtoul(text, &end, 10);
	return end == text || *end ? absent : (unsigned int)n;
}

static const char *const balance_words[] = {"off", "advise", "on"};
static const char *const memory_words[] = {"auto", "criu"};
static const char *const switch_words[] = {"off", "on"};
static const char *const tunnel_words[] = {"encrypted", "plaintext"};

static const struct member_setting_definition settings[] = {
	{"lease_ms", LEASE_MS_MIN, LEASE_MS_MAX, LEASE_MS_DEFAULT, false,
	 "how long a partitioned node may keep answering before it is declared dead", nullptr},
	{"voters", 1, 5, 3, true, "number of voting nodes: 1, 3 or 5", nullptr},
	{"nodes_min", 0, NODES_MAX, 0, false, "status warns when fewer nodes are up", nullptr},
	{"source_block", 64, 16384, 512, false,
	 "minimum number of ephemeral ports that a node leases at a time", nullptr},
	{"answer_ms", SSI_CLAIM_LIMIT_MS_MIN, SSI_CLAIM_LIMIT_MS_MAX, SSI_CLAIM_LIMIT_MS, false,
	 "how long listen() and bind() wait for the cluster before they fail with EAGAIN", nullptr},
	{"notice_ms", 0, NOTICE_LIMIT_MS_MAX, NOTICE_LIMIT_MS, false,
	 "how long a migration or checkpoint waits for programs that asked to prepare for it", nullptr},
	{"pause_ms", 1000, 3600000, 30000, false,
	 "how long a program may stay frozen without progress in a migration, checkpoint or restore",
	 nullptr},
	{"memory", 0, 1, 0, false, "who copies large memory in a migration: auto (netssi, if it can) or criu",
	 memory_words},
	{"workers", 0, 1, 0, false, "who migrates simple child processes: auto (netssi, if it can) or criu",
	 memory_words},
	{"verify", 0, 1, 0, false, "on: a migration compares the copy with the original during the freeze",
	 switch_words},
	{"shadow_freeze_percent", 1, 100, 2, false,
	 "share of the time for which the rounds of a shadow may freeze an application; the interval grows "
	 "accordingly",
	 nullptr},
	{"volume_repair_ms", 0, 2000000000, 1800000, false,
	 "time after which an unusable mirror of a volume is replaced on another node; 0: never", nullptr},
	{"volume_verify_ms", 0, 2000000000, 604800000, false,
	 "time between the comparisons of a volume's two copies; 0: never", nullptr},
	{"share_forget_ms", 1000, 3600000, 120000, false,
	 "time after which a backend stops socket lookups for hash buckets where it has no "
	 "connections",
	 nullptr},
	{"tolerance_ms", 50, 30000, 500, false, "time without traffic after which TIPC declares a link down",
	 nullptr},
	{"tunnel", 0, 1, 0, false,
	 "plaintext: the tunnel uses no ESP, even where it leaves the network of a VIP's clients",
	 tunnel_words},
	{"balance", 0, 2, 1, false, "off, advise (only recommend migrations) or on (perform them)",
	 balance_words},
	{"balance_ms", 500, 3600000, 10000, false, "time between the balancer's rounds", nullptr},
	{"balance_high", 15, 100, 85, false, "CPU load in percent above which a node is overloaded", nullptr},
	{"balance_memory_high", 15, 100, 85, false, "memory load in percent above which a node is overloaded",
	 nullptr},
	{"balance_rest_ms", 0, 86400000, 300000, false,
	 "how long the balancer leaves an application alone after a migration", nullptr},
	{"queue_max", 1, 45000, 15000, false, "number of waiting jobs at which submissions are refused",
	 nullptr},
	{"streams", STREAMS_AUTO, STREAMS_STAY, STREAMS_AUTO, false,
	 "whose localhost a migrated application uses: its home's (auto) or its node's (stay)",
	 streams_mode_names},
	{"suspend_ms", 0, 2000000000, 600000, false,
	 "how long the applications and ports of a dead node await its return, unless they are replaced",
	 nullptr},
	{"failover", 0, 1, 1, false, "off: no node is declared dead, for planned work on the network",
	 switch_words},
	{"failover_off_ms", 1000, 604800000, 3600000, false,
	 "time after which failover turns itself on again", nullptr},
};

const struct member_setting_definition *member_setting_definition_at(size_t i)
{
	return i < ARRAY_SIZE(settings) ? &settings[i] : nullptr;
}

static const struct member_setting_definition *setting_find(const char *key)
{
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		if (!strcmp(settings[i].key, key))
			return &settings[i];
	return nullptr;
}

/* Returns the index of a word, or -1. */
static int word_index(const struct member_setting_definition *s, const char *word)
{
	for (unsigned long i = s->min; word && i <= s->max; i++)
		if (!strcmp(s->words[i], word))
			return (int)i;
	return -1;
}

unsigned int member_get_setting_uint(struct member *m, const char *key)
{
	const struct member_setting_definition *s = setting_find(key);
	char word[16];
	int index;

	assert(s);
	if (s->words && (index = word_index(s, member_get_setting(m, key, word, sizeof(word)))) >= 0)
		return (unsigned int)index;
	if (s->words)
		return (unsigned int)s->fallback;
	return member_get_setting_uint_or_default(m, key, (unsigned int)s->fallback);
}

static const char *range_text(const struct member_setting_definition *s)
{
	static char text[64];

	snprintf(text, sizeof(text), "must be from %lu to %lu", s->min, s->max);
	return text;
}

static const char *words_text(const struct member_setting_definition *s)
{
	static char text[128];

	snprintf(text, sizeof(text), "must be %s", s->words[s->min]);
	for (size_t i = s->min + 1, len; i <= s->max; i++) {
		len = strlen(text);
		snprintf(text + len, sizeof(text) - len, "%s%s", i < s->max ? ", " : " or ", s->words[i]);
	}
	return text;
}

const char *member_validate_setting(const char *key, const char *value)
{
	const struct member_setting_definition *s = setting_find(key);
	char *end;
	unsigned long n;

	if (!strcmp(key, "cluster_key"))
		return "can only be changed with `netctl key rotate`";
	if (!s)
		return nullptr;
	if (s->words)
		return word_index(s, value) < 0 ? words_text(s) : nullptr;
	n = strtoul(value, &end, 10);
	if (*value && !*end && n >= s->min && n <= s->max && (!s->odd || n % 2))
		return nullptr;
	return s->odd ? "must be 1, 3 or 5" : range_text(s);
}

/* ---- lease time, and the previous longer one while it may still be held ---- */

#define HELD "lease_held_ms"

static uint64_t version_of(struct member *m, const char *key)
{
	const struct kddm_object *obj = kddm_find_object(m->conf, key, strlen(key));

	return obj ? obj->version : KDDM_ABSENT;
}

static int put_conf(struct member *m, struct kddm_batch *b, const char *key, const char *value)
{
	return kddm_put(b, m->conf, key, strlen(key), value, strlen(value), version_of(m, key));
}

/*
 * Leases granted before the change remain valid. If the lease time is lowered, store the old value as well
 * until the leader has seen those leases expire.
 */
static int put_lease(struct member *m, struct kddm_batch *b, const char *value)
{
	uint32_t held = member_max_outstanding_lease_ms(m);
	char text[16];
	int r = put_conf(m, b, "lease_ms", value);

	if (r < 0 || held <= strtoul(value, nullptr, 10))
		return r;
	snprintf(text, sizeof(text), "%u", held);
	return put_conf(m, b, HELD, text);
}

struct member_former_lease {
	uint32_t ms;
	uint64_t since_ms; /* when this node, as leader, first saw the value */
};

void member_settings_init(struct member *m)
{
	m->former_lease = must(calloc(1, sizeof(*m->former_lease)));
	kddm_set_register(m->kddm, &conf_type, &m->conf);
}

void member_forget_old_lease_duration(struct member *m)
{
	struct member_former_lease *f = m->former_lease;
	uint32_t held = member_get_setting_uint_or_default(m, HELD, 0);
	uint64_t now = member_now_ms();
	struct kddm_batch *b;

	if (!held || held != f->ms || f->since_ms < member_leader_since_ms(m)) {
		f->ms = held;
		f->since_ms = now;
		return;
	}
	if (now - f->since_ms < held + held / 32 + 100)
		return;
	f->since_ms = now; /* if the removal fails, retry after the same delay */
	b = kddm_batch_new(m->kddm, false);
	kddm_require(b, kddm_remove(b, m->conf, HELD, strlen(HELD), version_of(m, HELD)));
	kddm_batch_submit(b, nullptr, nullptr);
}

/* ---- failover off ---- */

#define OFF_SINCE "failover_since_s" /* Unix time */

static int put_failover(struct member *m, struct kddm_batch *b, const char *value)
{
	char now[24];

	snprintf(now, sizeof(now), "%llu", (unsigned long long)member_unix_time_ms() / 1000);
	return put_conf(m, b, "failover", value) ?: put_conf(m, b, OFF_SINCE, now);
}

uint64_t member_failover_off_ms(struct member *m)
{
	const uint64_t now = member_unix_time_ms();
	const uint64_t until = member_get_setting_uint_or_default(m, OFF_SINCE, 0) * 1000ULL +
			       member_get_setting_uint(m, "failover_off_ms");

	return !member_get_setting_uint(m, "failover") && now < until ? until - now : 0;
}

void member_end_expired_failover_off(struct member *m)
{
	json_auto_t *note = nullptr;
	struct kddm_batch *b;

	if (member_get_setting_uint(m, "failover") || member_failover_off_ms(m) || !member_holds_lease(m) ||
	    !kddm_has_no_pending_proposals(m->kddm))
		return;
	b = kddm_batch_new(m->kddm, true);
	put_failover(m, b, "on");
	note = json_pack("{sb}", "failover_expired", true);
	kddm_batch_set_note(b, note);
	kddm_batch_submit(b, nullptr, nullptr);
}

/* ---- changing a setting ---- */

#define SET_MS 2000 /* timeout, reached when there is no quorum */

struct conf_change {
	struct member *m;
	member_done_fn *done;
	void *arg;
	json_t *note;
	uint64_t failover_version; /* of OFF_SINCE before the change */
	char key[CONF_KEY_SIZE], value[CONF_VALUE_SIZE];
};

static int change_fill(void *arg, struct kddm_batch *b)
{
	struct conf_change *c = arg;
	char value[CONF_VALUE_SIZE];

	kddm_batch_set_note(b, c->note);
	if (!strcmp(c->key, "failover") && version_of(c->m, OFF_SINCE) == c->failover_version)
		return put_failover(c->m, b, c->value);
	if (member_get_setting(c->m, c->key, value, sizeof(value)) && !strcmp(value, c->value))
		return KDDM_NO_CHANGE;
	return strcmp(c->key, "lease_ms") ? put_conf(c->m, b, c->key, c->value)
					  : put_lease(c->m, b, c->value);
}

static void change_done(void *arg, int status, uint64_t index)
{
	struct conf_change *c = arg;

	if (!status)
		c->done(c->arg, nullptr);
	else
		member_call_done_with_error(c->done, c->arg,
					    status == -EAGAIN || status == -ETIMEDOUT ? 3 : 1,
					    "see `netctl status`", "the setting %s: %s",
					    status == -ETIMEDOUT ? "may have changed" : "was not changed",
					    strerror(-status));
	json_decref(c->note);
	free(c);
}

void member_set_setting(struct member *m, const char *key, const char *value, member_done_fn *done, void *arg)
{
	member_set_with_note(m, key, value, nullptr, done, arg);
}

void member_set_with_note(struct member *m, const char *key, const char *value, json_t *note,
			  member_done_fn *done, void *arg)
{
	static const struct kddm_write_retry_ops write = {
		.fill = change_fill, .done = change_done, .limit_ms = SET_MS};
	const char *wrong = member_validate_setting(key, value);
	struct conf_change *c;

	if (wrong) {
		member_call_done_with_error(done, arg, 2, "`netctl set` lists the settings",
					    "%s %s, not \"%s\"", key, wrong, value);
		return;
	}
	if (!*key || !conf_valid(key, strlen(key), value, strlen(value))) {
		member_call_done_with_error(done, arg, 2, "see netctl(8), set",
					    "invalid setting name or value");
		return;
	}
	c = must(calloc(1, sizeof(*c)));
	*c = (struct conf_change){.m = m,
				  .done = done,
				  .arg = arg,
				  .note = json_incref(note),
				  .failover_version = version_of(m, OFF_SINCE)};
	snprintf(c->key, sizeof(c->key), "%s", key);
	snprintf(c->value, sizeof(c->value), "%s", value);
	kddm_write_with_retry(m->kddm, &write, c);
}

uint32_t member_lease_duration_ms(struct member *m)
{
	unsigned int ms = member_get_setting_uint(m, "lease_ms");

	return ms < LEASE_MS_MIN ? LEASE_MS_MIN : ms > LEASE_MS_MAX ? LEASE_MS_MAX : ms;
}

uint32_t member_max_outstanding_lease_ms(struct member *m)
{
	uint32_t ms = member_lease_duration_ms(m), held = member_get_setting_uint_or_default(m, HELD, 0);

	return held > ms ? held : ms;
}
