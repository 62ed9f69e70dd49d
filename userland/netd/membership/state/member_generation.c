// SPDX-License-Identifier: GPL-2.0
/*
 * Cluster generations. Each `netctl recover --force` starts a new *generation*, identified by a number and
 * by 16 random bytes. The random ID is needed because both sides of a partition may be rebuilt and reach
 * the same number. A node stores the IDs of its recent generations (`lineage`) and sends them in its
 * hellos.
 *
 * A node whose generation is an ancestor of another node's is obsolete: it stops its applications, discards
 * its log and rejoins under its name. If two generations only share an ancestor, an administrator must
 * decide which one to keep. The two sides refuse each other's connections, and `status` reports the
 * conflict.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/error_kind.h"

#define DIGITS	   (2 * GENERATION_BYTES)
#define REJOIN_MS  3000
#define DIAL_MS	   2000
#define OTHER_MS   60000 /* report a conflicting cluster for this long after last contact */
#define OTHER_TEXT "the cluster was rebuilt on both sides of a network partition; the other cluster is at %s"
#define OTHER_REMEDY                                                                                   \
	"shut down one cluster: on each of its nodes, run `netctl leave --force`, then `netctl join` " \
	"with an address of the other cluster"

struct member_generations {
	/* address of a node with a newer generation; "" if none is known */
	char newer[TRANSPORT_ADDRESS_MAX];
	struct retry rejoin;
	struct member_identity again; /* identity to restore if the rejoin fails */
	struct other {		      /* a conflicting cluster with a common ancestor */
		char text[200];
		uint64_t seen_ms;
		struct retry dial;
		uint32_t dialed; /* the dead node that was probed last */
		bool dialing;
	} other;
};

void member_cluster_generation_init(struct member *m)
{
	m->generations = must(calloc(1, sizeof(*m->generations)));
}

/* ---- lineages ---- */

/* Returns the hex ID of generation `number`, or NULL if it is unknown. */
static const char *generation_id(const struct cluster_generation *g, uint32_t number)
{
	size_t known = strlen(g->lineage) / DIGITS;

	if (!number || number > g->number || g->number - number >= known)
		return nullptr;
	return g->lineage + (known - 1 - (g->number - number)) * DIGITS;
}

enum generation_is cluster_generation_compare(const struct cluster_generation *theirs,
					      const struct cluster_generation *ours)
{
	uint32_t common = theirs->number < ours->number ? theirs->number : ours->number;
	const char *a = generation_id(theirs, common), *b = generation_id(ours, common);

	if (a && b && strncmp(a, b, DIGITS) != 0)
		return GENERATION_OTHER;
	if (theirs->number == ours->number)
		return GENERATION_SAME;
	return theirs->number < ours->number ? GENERATION_OLDER : GENERATION_NEWER;
}

int cluster_generation_advance(struct cluster_generation *g)
{
	uint8_t bytes[GENERATION_BYTES];
	size_t len = strlen(g->lineage);

	if (getrandom(bytes, sizeof(bytes), 0) != sizeof(bytes))
		return -EIO;
	if (len + DIGITS >= sizeof(g->lineage)) {
		memmove(g->lineage, g->lineage + DIGITS, len - DIGITS + 1);
		len -= DIGITS;
	}
	member_encode_hex(bytes, sizeof(bytes), g->lineage + len);
	g->number++;
	return 0;
}

void cluster_generation_to_json(json_t *obj, const struct cluster_generation *g)
{
	json_object_set_new(obj, "generation", json_integer(g->number));
	if (g->lineage[0])
		json_object_set_new(obj, "lineage", json_string(g->lineage));
}

/* Early releases stored only the number, without a lineage. */
void cluster_generation_from_json(json_t *obj, struct cluster_generation *g)
{
	const char *lineage = field_string(obj, "lineage");
	json_int_t number = field_int(obj, "generation");
	size_t len = lineage ? strlen(lineage) : 0;

	memset(g, 0, sizeof(*g));
	g->number = number > 0 && number <= INT32_MAX ? (uint32_t)number : 0;
	if (len % DIGITS == 0 && len < sizeof(g->lineage) && len / DIGITS <= g->number &&
	    (!lineage || strspn(lineage, "0123456789abcdef") == len))
		memcpy(g->lineage, lineage ?: "", len + 1);
}

/* ---- nodes of another generation ---- */

static void note_newer_generation(struct member *m, const char *by)
{
	if (by && *by)
		snprintf(m->generations->newer, sizeof(m->generations->newer), "%s", by);
}

static void note_conflicting_cluster(struct member *m, const char *address)
{
	struct other *o = &m->generations->other;

	snprintf(o->text, sizeof(o->text), OTHER_TEXT, address ?: "an unknown address");
	o->seen_ms = member_now_ms();
	if (member_log_once_is_first_occurrence(m, o->text))
		log_err("%s; " OTHER_REMEDY, o->text);
}

const char *member_cluster_generation_describe_conflict(const struct member *m, const char **remedy)
{
	const struct other *o = &m->generations->other;

	if (!o->seen_ms || member_now_ms() - o->seen_ms > OTHER_MS)
		return nullptr;
	*remedy = OTHER_REMEDY;
	return o->text;
}

static void refuse(struct member *m, struct secure_conn *c, enum error_kind kind, const char *remedy,
		   const char *text)
{
	json_t *reply = error_new(kind, remedy, text);

	json_object_set_new(reply, "rejoin", json_string(m->id.tcp));
	cluster_generation_to_json(reply, &m->id.generation);
	secure_conn_reply_and_close(c, reply);
}

bool member_refuse_if_other_generation(struct member *m, struct secure_conn *c, json_t *hello)
{
	const char *tcp = field_string(hello, "tcp");
	struct cluster_generation theirs;

	cluster_generation_from_json(hello, &theirs);
	switch (cluster_generation_compare(&theirs, &m->id.generation)) {
	case GENERATION_SAME:
		return false;
	case GENERATION_OLDER:
		refuse(m, c, KIND_NO_NETD, "the node rejoins automatically",
		       "the cluster was rebuilt without this node");
		return true;
	case GENERATION_NEWER:
		note_newer_generation(m, tcp);
		member_refuse_hello(m, c, "wait",
				    "this node was dropped by a cluster rebuild and is rejoining");
		return true;
	case GENERATION_OTHER:
		break;
	}
	note_conflicting_cluster(m, tcp);
	refuse(m, c, KIND_FAILED, OTHER_REMEDY,
	       "the cluster was rebuilt on both sides of a network partition");
	return true;
}

bool member_cluster_generation_on_hello_refused(struct member *m, json_t *reply)
{
	const char *tcp = field_string(reply, "rejoin");
	struct cluster_generation theirs;
	enum generation_is is;

	cluster_generation_from_json(reply, &theirs);
	is = cluster_generation_compare(&theirs, &m->id.generation);
	if (!json_object_get(reply, "generation") || is == GENERATION_SAME || is == GENERATION_OLDER)
		return false;
	if (is == GENERATION_NEWER)
		note_newer_generation(m, tcp);
	else
		note_conflicting_cluster(m, tcp);
	return true;
}

/* ---- probing abandoned nodes, which may still be running ---- */

static void on_probe_reply(void *arg, int status, json_t *reply, int fd)
{
	struct member *m = arg;

	m->generations->other.dialing = false;
	if (status == -EREMOTEIO)
		member_cluster_generation_on_hello_refused(m, reply);
}

static const struct node_info *next_dead(struct member *m)
{
	const struct node_info *first = nullptr, *next = nullptr;
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_DEAD)
			continue;
		if (!first || info->number < first->number)
			first = info;
		if (info->number > m->generations->other.dialed && (!next || info->number < next->number))
			next = info;
	}
	return next ?: first;
}

/*
 * Nodes normally connect only to live nodes. Without this probe, two partitions that consider each other
 * dead would never reconnect.
 */
static void probe_dead_nodes(struct member *m, uint64_t now)
{
	struct secure_connect_params c = {.done = on_probe_reply, .arg = m};
	struct other *o = &m->generations->other;
	const struct node_info *info;

	if (!m->id.generation.number || !member_consensus_is_running(m) || !member_is_leader(m) ||
	    o->dialing || retry_step(&o->dial, DIAL_MS, now) != RETRY_TRY)
		return;
	info = next_dead(m);
	if (!info)
		return;
	o->dialed = info->number;
	c.address = info->address;
	c.hello = member_make_hello(m, "generation");
	o->dialing = secure_connect(m->secure, &c);
	json_decref(c.hello);
}

/* ---- rejoining ---- */

/*
 * This incarnation's resources now belong to other nodes. Release them and restart netd to join as a new
 * node.
 */
static void abandon_generation(struct member *m)
{
	char by[TRANSPORT_ADDRESS_MAX];

	strcpy(by, m->generations->newer);
	m->generations->newer[0] = 0;
	if (!member_consensus_is_running(m) || member_is_stopping(m) || m->id.rejoin[0])
		return;
	log_err("the cluster was rebuilt without %s; releasing its resources and rejoining through %s",
		m->id.name, by);
	strcpy(m->id.rejoin, by);
	if (member_identity_save(m) < 0) {
		m->id.rejoin[0] = 0;
		return;
	}
	m->params.events->lease(m->params.arg, 0);
	m->params.events->fenced(m->params.arg);
	member_load_or_bump_incarnation(m, true);
	m->params.events->restart(m->params.arg);
}

static void on_rejoined(void *arg, const struct member_error *error)
{
	struct member *m = arg;

	if (!error) {
		log_notice("%s has rejoined the cluster", m->id.name);
		return;
	}
	log_warn("cannot rejoin the cluster: %s; %s; retrying", error->text, error->remedy);
	m->id = m->generations->again;
	member_cluster_key_load(m);
	member_identity_save(m);
}

static void rejoin(struct member *m)
{
	char ip[TRANSPORT_ADDRESS_MAX], *end, secret[2 * SECURE_KEY_BYTES + 1];
	struct member_identity *was = &m->generations->again;
	struct member_local_node_config machine = {.name = was->name, .address = ip};

	*was = m->id;
	snprintf(ip, sizeof(ip), "%s", m->id.tcp[0] == '[' ? m->id.tcp + 1 : m->id.tcp);
	end = m->id.tcp[0] == '[' ? strchr(ip, ']') : strrchr(ip, ':');
	if (!end)
		return;
	machine.port = (uint16_t)strtoul(strrchr(m->id.tcp, ':') + 1, nullptr, 10);
	*end = 0;
	machine.bearer = was->bearer;
	machine.witness = was->witness;
	machine.no_vote = was->no_vote;
	member_encode_hex(m->keys.key, sizeof(m->keys.key), secret);
	member_join_cluster(m, &machine, was->rejoin, secret, on_rejoined, m);
	explicit_bzero(secret, sizeof(secret));
}

void member_cluster_generation_tick(struct member *m)
{
	uint64_t now = member_now_ms();

	if (m->generations->newer[0])
		abandon_generation(m);
	probe_dead_nodes(m, now);
	if (!m->id.rejoin[0] || member_belongs_to_cluster(m) || m->job || member_is_stopping(m) ||
	    retry_step(&m->generations->rejoin, REJOIN_MS, now) != RETRY_TRY)
		return;
	rejoin(m);
}
