// SPDX-License-Identifier: GPL-2.0
/*
 * Prepares a connection between two copies. The owner sends fresh keys over netd's TLS connection, both nodes install
 * them, and the owner then writes the session's ID to the record. ESP protects the packets, and DRBD's shared secret
 * keeps out other users of the two nodes.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <sys/random.h>

#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/kernel/net/plaintext_filter.h"
#include "userland/netd/peers/transport/transport.h"
#include "volumes_int.h"

#define OFFER_MS 5000
#define SPI_MIN	 0x100

struct session_keys {
	uint64_t id;
	struct ipsec_key from_owner, from_mirror;
	uint8_t secret[VOLUME_SECRET_SIZE / 2];
};

struct offer {
	struct volume_local_copy *local;
	struct session_keys keys;
};

static void fill_random(void *buffer, size_t size)
{
	if (getentropy(buffer, size) < 0)
		abort();
}

uint64_t volume_random_id(void)
{
	uint64_t id;

	fill_random(&id, sizeof(id));
	return id >> 1 | 1; /* positive in JSON */
}

/* ---- addresses ---- */

/* `text` is IP:PORT or [IP]:PORT. The port is replaced. */
static bool parse_address(const char *text, uint16_t port, union volume_address *out)
{
	char host[INET6_ADDRSTRLEN];

	memset(out, 0, sizeof(*out));
	out->in.sin_port = htons(port);
	out->sa.sa_family = *text == '[' ? AF_INET6 : AF_INET;
	if (*text == '[')
		return sscanf(text, "[%45[^]]", host) == 1 &&
		       inet_pton(AF_INET6, host, &out->in6.sin6_addr) == 1;
	return sscanf(text, "%45[^:]", host) == 1 && inet_pton(AF_INET, host, &out->in.sin_addr) == 1;
}

static union volume_address node_address(struct netd *n, uint32_t node, uint16_t port)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);
	union volume_address a = {
		.in6 = {.sin6_family = info->ipv4 ? AF_INET : AF_INET6, .sin6_port = htons(port)}};

	if (info->ipv4)
		a.in.sin_addr.s_addr = info->ipv4;
	else
		memcpy(&a.in6.sin6_addr, info->ipv6, sizeof(info->ipv6));
	return a;
}

/* DRBD reports a failed bind in the same way as a refused handshake. Returns 0 or -errno. */
static int try_bind(const union volume_address *a)
{
	_close_ int fd = socket(a->sa.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	return fd < 0 || bind(fd, &a->sa, sizeof(*a)) < 0 ? -errno : 0;
}

/* Returns "" unless the node has such an address at the moment. */
static const char *bulk_address(struct netd *n)
{
	static char text[TRANSPORT_ADDRESS_MAX];
	union volume_address a;

	if (!*n->conf.bulk_address ||
	    transport_tcp_normalize_address(n->conf.bulk_address, n->conf.port, text) < 0)
		return "";
	return parse_address(text, 0, &a) && try_bind(&a) == 0 ? text : "";
}

static struct volume_ends choose_ends(const struct volume_local_copy *l, uint32_t other,
				      const char *other_bulk)
{
	struct netd *n = l->netd;
	const uint16_t port = (uint16_t)l->number;
	struct volume_ends ends;

	if (parse_address(bulk_address(n), port, &ends.own) && parse_address(other_bulk, port, &ends.other) &&
	    ends.own.sa.sa_family == ends.other.sa.sa_family)
		return ends;
	return (struct volume_ends){node_address(n, member_own_node_number(n->member), port),
				    node_address(n, other, port)};
}

static void copy_host(uint8_t out[16], const union volume_address *a)
{
	if (a->sa.sa_family == AF_INET)
		memcpy(out, &a->in.sin_addr, sizeof(a->in.sin_addr));
	else
		memcpy(out, &a->in6.sin6_addr, sizeof(a->in6.sin6_addr));
}

/* ---- keys ---- */

static int filter_plaintext(const struct volume_local_copy *l, const struct volume_ends *ends)
{
	uint8_t other[16];

	copy_host(other, &ends->other);
	return plaintext_filter_set(PLAINTEXT_VOLUMES, true, ends->other.sa.sa_family, other,
				    (uint16_t)l->number);
}

void volume_session_restore_nftables_filter(struct volume_local_copy *l)
{
	_close_ int fd = l->session.is_filtered
				 ? -1
				 : open(volume_run_file(l->number, "ends").path, O_RDONLY | O_CLOEXEC);
	struct volume_ends ends;
	int err;

	l->session.is_filtered = true;
	err = fd >= 0 && read(fd, &ends, sizeof(ends)) == sizeof(ends) ? filter_plaintext(l, &ends) : 0;
	if (err)
		log_err("volume %s: cannot filter plaintext with nftables: %s", l->name, strerror(-err));
}

/* `bulk` is the address of the other node. Returns NULL, or the reason for a failure. */
static const char *install(struct volume_local_copy *l, const struct volume_table_record *v,
			   const struct session_keys *keys, const char *bulk)
{
	const uint32_t self = member_own_node_number(l->netd->member);
	const struct volume_ends ends = choose_ends(l, volume_peer_copy_node(v, self), bulk);
	struct ipsec_tunnel esp = {.family = ends.own.sa.sa_family,
				   .out = v->owner.node == self ? keys->from_owner : keys->from_mirror,
				   .in = v->owner.node == self ? keys->from_mirror : keys->from_owner};
	static char why[128];
	int err;

	l->session.offer = 0;
	if (ends.own.sa.sa_family != ends.other.sa.sa_family)
		return "one node has an IPv4 and the other an IPv6 address; set bulk_address in netd.conf on "
		       "both";
	err = l->isolated ? try_bind(&ends.own) : 0;
	if (err) {
		snprintf(why, sizeof(why), "%.63s cannot use TCP port %u: %s",
			 member_own_node_name(l->netd->member), l->number, strerror(-err));
		return why;
	}
	copy_host(esp.own, &ends.own);
	copy_host(esp.other, &ends.other);
	err = filter_plaintext(l, &ends) ?: ipsec_port_open(&esp, (uint16_t)l->number);
	explicit_bzero(&esp, sizeof(esp));
	if (err) {
		snprintf(why, sizeof(why), "%.63s cannot set up ESP and nftables: %s",
			 member_own_node_name(l->netd->member), strerror(-err));
		return why;
	}
	l->session.offer = keys->id;
	l->session.ends = ends;
	OPENSSL_buf2hexstr_ex(l->session.secret, sizeof(l->session.secret), nullptr, keys->secret,
			      sizeof(keys->secret), '\0');
	return nullptr;
}

/* ---- the mirror's side ---- */

static void peer_offer(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct session_offer offer = DECODE(session_offer, request);
	const char *bulk = offer.bulk ?: "";
	const struct kddm_object *obj = volume_find(&n->sets, offer.volume);
	const struct volume_table_record *v = volume_record_of_object(obj);
	struct session_keys keys;
	struct volume_decision_inputs f;
	struct volume_local_copy *l = volume_find_local_copy(v, &f);
	const char *why = "malformed request";
	size_t size = 0;

	if (!l || l->activity != VOLUME_IDLE || obj->version != offer.version || v->owner.node != from ||
	    v->mirror.node != f.self || f.drbd.primary || f.health != HEALTH_SOUND ||
	    v->mirror.synchronous != l->watch.evidence.synchronous || !volume_evidence_covers_gaps(l, v) ||
	    volume_decide_next_step(v, &f) != VOLUME_WAIT) {
		peer_call_send_reply(call, json_object());
		return;
	}
	if (OPENSSL_hexstr2buf_ex((uint8_t *)&keys, sizeof(keys), &size, offer.keys ?: "", '\0') &&
	    size == sizeof(keys))
		why = install(l, v, &keys, bulk);
	explicit_bzero(&keys, sizeof(keys));
	if (!why)
		l->session.rewrites = l->setbacks[SETBACK_DISK].count || volume_unreadable_blocks(v, f.self);
	peer_call_send_reply(call,
			     why ? answer_error("see `netctl volumes`, and run `netctl check` on that node",
						"%s", why)
				 : ENCODE(session_answer, .bulk = *bulk ? bulk_address(n) : "",
					  .rewrites = l->session.rewrites, .marked = f.drbd.unsynced_bytes,
					  .marks_gaps = l->watch.evidence.marks_gaps));
}

/* ---- the owner's side ---- */

static void conclude(struct volume_local_copy *l, const struct session_keys *keys, json_t *reply)
{
	const struct session_answer answer = DECODE(session_answer, reply);
	const struct kddm_object *obj = volume_find_record_of_local_copy(l);
	struct volume_table_record v;
	const char *why;

	if (!answer.bulk || !obj || obj->version != l->version) {
		volume_on_step_failed(l, field_string(reply, "error"));
		return;
	}
	v = *volume_record_of_object(obj);
	if (!volume_survey_allows_session(l, &v, &answer)) {
		volume_on_step_failed(l, nullptr);
		return;
	}
	why = install(l, &v, keys, answer.bulk);
	if (why) {
		volume_on_step_failed(l, why);
		return;
	}
	l->session.rewrites = answer.rewrites;
	volume_apply_step_to_record(&v, VOLUME_PAIR, &(struct volume_decision_inputs){.offer = keys->id}, 0);
	volume_submit_change_and_mark_busy(l, obj, &v);
}

static void on_answer(void *arg, int status, json_t *answer)
{
	_free_ struct offer *offer = arg;

	if (offer->local->netd->apps)
		conclude(offer->local, &offer->keys, answer);
	explicit_bzero(offer, sizeof(*offer));
}

/* After a timeout or a broken connection, the next session uses the other network. */
void volume_session_offer_keys_to_mirror(struct volume_local_copy *l, const struct volume_table_record *v)
{
	struct offer *offer = must(malloc(sizeof(*offer)));
	char text[2 * sizeof(offer->keys) + 1];
	json_auto_t *request = nullptr;

	offer->local = l;
	fill_random(&offer->keys, sizeof(offer->keys));
	offer->keys.id = volume_random_id();
	offer->keys.from_owner.spi |= SPI_MIN;
	offer->keys.from_mirror.spi |= SPI_MIN;
	OPENSSL_buf2hexstr_ex(text, sizeof(text), nullptr, (uint8_t *)&offer->keys, sizeof(offer->keys),
			      '\0');
	request = ENCODE(session_offer, .volume = l->name, .version = l->version, .keys = text,
			 .rewrites = true,
			 .bulk = (l->session.timeouts + l->setbacks[SETBACK_LINK].count) % 2
					 ? ""
					 : bulk_address(l->netd));
	explicit_bzero(text, sizeof(text));
	l->activity = VOLUME_PROPOSES;
	peer_call(l->netd->peers, v->mirror.node, volume_offer_call.name, request, OFFER_MS, on_answer,
		  offer);
}

void volume_session_count_handshake_failure(struct volume_local_copy *l,
					    const struct volume_decision_inputs *f)
{
	if (l->session.begun_ms && f->drbd.link == DRBD_STANDALONE) {
		l->session.refusals++;
	} else if (l->session.begun_ms && f->overdue) {
		l->session.timeouts++;
		volume_count_setback(l, SETBACK_HANDSHAKE);
	}
	l->session.begun_ms = 0;
}

void volume_session_watch_link(struct volume_local_copy *l, const struct volume_table_record *v,
			       const struct volume_decision_inputs *f)
{
	const bool is_linked = f->drbd.link >= DRBD_SYNCING;
	const bool is_new_mirror = !f->other_up || v->mirror.reattached ||
				   v->mirror.node != l->session.mirror;
	const bool may_end = is_new_mirror || !f->drbd.primary || f->drbd.disk != DRBD_UP_TO_DATE ||
			     f->migration || v->owner.node != f->self || v->session == VOLUME_SESSION_ENDS ||
			     v->mirror.report.failed == COPY_DAMAGED;

	if (l->session.link == LINK_SHOULD_LAST && !is_linked && !may_end) {
		log_warn("volume %s: the connection to the mirror has broken%s", l->name,
			 *l->netd->conf.bulk_address ? "; trying the other network" : "");
		volume_count_setback(l, SETBACK_LINK);
		l->session.link = LINK_HAS_BROKEN;
		volumes_schedule_reconcile(0);
	} else if (l->session.link != LINK_HAS_BROKEN) {
		l->session.link = is_linked && !may_end ? LINK_SHOULD_LAST : LINK_MAY_END;
	}
	if (is_linked)
		l->setbacks[SETBACK_HANDSHAKE].count = 0;
	if (is_new_mirror)
		l->setbacks[SETBACK_LINK].count = l->setbacks[SETBACK_HANDSHAKE].count = 0;
	l->session.mirror = v->mirror.node;
}

int volume_register_key_offer_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, volume_offer_call.name, peer_offer, n);
}
