// SPDX-License-Identifier: GPL-2.0
#include "tunnel_peers.h"

#include <openssl/crypto.h>
#include <sys/random.h>
#include <unistd.h>

#include <ssi/dip_front.h>

#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/kernel/net/plaintext_filter.h"
#include "userland/lib/proto/messages/network.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/datapath/director/director_tunnel.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/system/net/mac.h"
#include "userland/netd/system/vip/tunnel.h"

constexpr unsigned int TICK_MS = 1000;
constexpr unsigned int CALL_MS = 3000;	 /* a call's time limit, and the interval at which ESP is checked */
constexpr unsigned int REPORT_MS = 5000; /* encryption that takes longer to begin is a problem */
constexpr unsigned int REKEY_MS = 3600000;
constexpr unsigned int CALLS_PER_TICK = 8;
constexpr uint32_t SPI_MIN = 0x100;

/* The direction from this node to another. */
struct tunnel_peer {
	uint16_t stays, blocked; /* masks of VIPs; see tunnel_path_leaves() and tunnel_peers_may_carry() */
	bool is_used, is_due, has_greeted;
	bool wants_esp, has_probed, is_filtered;
	bool lacks_esp;	       /* the other node has refused a key */
	struct dip_peer token; /* what this node offers; the BPF table has what was accepted */
	uint32_t spi;	       /* of the key that both nodes have, or 0 */
	uint32_t sole_spi_in;  /* the other direction has no further key, unless this is 0 */
	unsigned int calls;    /* in this tick */
	uint64_t wanted_ms, keyed_ms, called_ms;
	struct offer *offer; /* the running call */
};

struct offer {
	struct datapath *dp;
	uint16_t node;
	bool has_key, encrypts;
	struct dip_peer token;
	struct ipsec_key key;
};

struct tunnel_peers {
	struct beat tick;
	bool has_device;
	bool has_retried; /* after the administrator has loaded the module */
	enum { ESP_UNKNOWN, ESP_LOADING, ESP_LOADED, ESP_MISSING } esp;
	struct tunnel_peer at[DIP_NODES_MAX];
};

static void review_all(struct datapath *dp);

static const struct node_info *node_if_up(const struct datapath *dp, uint32_t number)
{
	const struct node_info *node =
		nodes_find_by_number(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), number);

	return node && node_is_in_datapath(node) && number != datapath_own_node_number(dp) ? node : nullptr;
}

/* COMPAT(0.6): such a node has neither tokens nor keys. */
static bool is_old(const struct datapath *dp, uint32_t node)
{
	return !member_node_has_feature_level(dp->netd->member, node, LEVEL_0_7);
}

static struct dip_peer accepted_token(const struct datapath *dp, uint32_t node)
{
	return dip_token_for(dip_bpf_get_tables(dp->bpf)->conf, node);
}

static void fill_random(void *buffer, size_t size)
{
	if (getentropy(buffer, size) < 0)
		abort();
}

/* A driver or bridge may reject a multicast source. */
static struct dip_peer random_token(void)
{
	struct dip_peer token = {.flags = DIP_PEER_PRESENT};

	fill_random(token.mac, sizeof(token.mac));
	token.mac[0] &= ~1;
	return token;
}

/* ---- the kernel's ESP ---- */

static struct ipsec_flow flow_of(const struct datapath *dp, uint32_t node, bool is_inbound)
{
	struct kddm_set *nodes = kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID);
	const struct node_info *own = nodes_find_by_number(nodes, datapath_own_node_number(dp)),
			       *other = nodes_find_by_number(nodes, node);
	const uint32_t ends[] = {own ? own->ipv4 : 0, other ? other->ipv4 : 0};

	return (struct ipsec_flow){(uint16_t)node, is_inbound, ends[is_inbound], ends[!is_inbound],
				   TUNNEL_PORT};
}

/* The other nodes may be waiting to offer their keys. */
static void on_esp_loaded(void *arg, bool has_esp)
{
	struct datapath *dp = arg;
	struct tunnel_peers *t = dp->tunnel_peers;

	t->esp = has_esp ? ESP_LOADED : ESP_MISSING;
	for (int i = 0; i < DIP_NODES_MAX && has_esp; i++)
		t->at[i].has_greeted = false;
	review_all(dp);
}

static bool has_esp(struct datapath *dp)
{
	struct tunnel_peers *t = dp->tunnel_peers;

	if (t->esp == ESP_UNKNOWN) {
		t->esp = ESP_LOADING;
		tunnel_load_esp(dp, on_esp_loaded, dp);
	}
	return t->esp == ESP_LOADED;
}

static bool begin_encryption(struct datapath *dp, uint16_t node)
{
	struct tunnel_peer *p = &dp->tunnel_peers->at[node];
	const struct ipsec_flow out = flow_of(dp, node, false);
	int err;

	if (ipsec_flow_require(&out))
		return false;
	err = p->is_filtered ? 0
			     : plaintext_filter_set(PLAINTEXT_TUNNEL, true, AF_INET, &out.to, TUNNEL_PORT);
	if (err)
		log_warn("cannot filter the tunnel's plaintext with nftables: %s", strerror(-err));
	p->is_filtered = true;
	return true;
}

static void end_encryption(struct datapath *dp, uint16_t node)
{
	struct tunnel_peer *p = &dp->tunnel_peers->at[node];
	const struct ipsec_flow out = flow_of(dp, node, false);

	if (ipsec_flow_allow_plaintext(&out) || p->is_filtered)
		plaintext_filter_set(PLAINTEXT_TUNNEL, false, AF_INET, &out.to, TUNNEL_PORT);
	p->is_filtered = false;
}

/* ---- sending ---- */

static void call_if_due(struct datapath *dp, uint16_t node);

/* The receiver has the new key before this node uses it, and keeps the old one until the next call. */
static void settle_key(struct tunnel_peer *p, const struct offer *o, const struct tunnel_offer_reply *reply)
{
	const struct ipsec_flow out = flow_of(o->dp, o->node, false);

	if (o->has_key) {
		p->lacks_esp = !reply->has_key;
		if (p->lacks_esp || ipsec_flow_add_key(&out, &o->key))
			return;
		p->spi = o->key.spi;
		p->keyed_ms = uv_now(o->dp->netd->loop);
		ipsec_flow_keep_key(&out, p->spi);
	}
	if (!p->spi) {
		if (!o->encrypts)
			ipsec_flow_keep_key(&out, 0);
		return;
	}
	if (ipsec_flow_count_packets(&out, p->spi) < 0 || !reply->has_key) {
		p->spi = 0;
	} else if (o->encrypts) {
		return;
	} else if (reply->has_packets) {
		p->has_probed = true;
		p->token = random_token();
	} else {
		ipsec_flow_probe(&out);
	}
	p->is_due |= o->has_key || p->has_probed || !p->spi || p->keyed_ms + TICK_MS > p->called_ms;
}

static void conclude(struct tunnel_peer *p, const struct offer *o, const struct tunnel_offer_reply *reply)
{
	struct datapath *dp = o->dp;
	const uint8_t was = accepted_token(dp, o->node).flags, is = o->encrypts ? DIP_TOKEN_ESP : 0;

	if (!o->encrypts)
		end_encryption(dp, o->node);
	dip_token_set_out(dip_bpf_get_tables(dp->bpf), o->node, o->token.mac, is);
	settle_key(p, o, reply);
	if ((was & DIP_TOKEN_ESP) != is)
		log_notice("the tunnel to %s is %s encrypted", datapath_node_name(dp, o->node),
			   is ? "now" : "no longer");
	if (was != (DIP_PEER_PRESENT | is))
		director_schedule_selection(dp);
}

/* A node that refuses the call is not ready, and greets this one when it is. */
static void on_answer(void *arg, int status, json_t *answer)
{
	const struct tunnel_offer_reply reply = DECODE(tunnel_offer_reply, answer);
	_free_ struct offer *o = arg;
	struct datapath *dp = o->dp;
	struct tunnel_peer *p = dp->tunnel_peers && dp->bpf ? &dp->tunnel_peers->at[o->node] : nullptr;

	if (p && p->offer == o) {
		p->offer = nullptr;
		if (reply.accepted)
			conclude(p, o, &reply);
		else
			p->has_greeted = false;
		if (p->is_due)
			call_if_due(dp, o->node);
	}
	explicit_bzero(o, sizeof(*o));
	datapath_unref(dp);
}

static struct offer *prepare_offer(struct datapath *dp, uint16_t node)
{
	struct tunnel_peer *p = &dp->tunnel_peers->at[node];
	const struct dip_peer accepted = accepted_token(dp, node);
	struct offer *o = must(malloc(sizeof(*o)));

	if (!p->token.word)
		p->token = accepted.word && !(accepted.flags & DIP_TOKEN_NONE) ? accepted : random_token();
	if (!p->wants_esp) {
		p->spi = 0;
		p->has_probed = false;
	}
	*o = (struct offer){.dp = dp, .node = node, .token = p->token, .key.spi = p->spi};
	o->encrypts = p->wants_esp && (p->has_probed || accepted.flags & DIP_TOKEN_ESP) &&
		      begin_encryption(dp, node);
	o->has_key = p->wants_esp && has_esp(dp) && (!p->spi || p->called_ms - p->keyed_ms >= REKEY_MS);
	if (o->has_key) {
		fill_random(&o->key, sizeof(o->key));
		o->key.spi |= SPI_MIN;
	}
	return o;
}

static void call_if_due(struct datapath *dp, uint16_t node)
{
	struct tunnel_peer *p = &dp->tunnel_peers->at[node];
	const uint64_t now = uv_now(dp->netd->loop);
	char token[MAC_TEXT], key[2 * IPSEC_KEY + 1];
	json_auto_t *request = nullptr;
	struct offer *o;

	p->is_due |= !p->has_greeted ||
		     (p->wants_esp && dp->tunnel_peers->esp == ESP_LOADED && now - p->called_ms >= CALL_MS);
	if (!p->is_used || !p->is_due || p->offer || p->calls == CALLS_PER_TICK)
		return;
	p->is_due = false;
	p->called_ms = now;
	p->calls++;
	p->offer = o = prepare_offer(dp, node);
	OPENSSL_buf2hexstr_ex(key, sizeof(key), nullptr, o->key.key, sizeof(o->key.key), '\0');
	request = ENCODE(tunnel_offer_request, .token = mac_text(o->token.mac, token),
			 .greets = !p->has_greeted, .key = o->has_key ? key : nullptr, .spi = o->key.spi,
			 .encrypts = o->encrypts);
	explicit_bzero(key, sizeof(key));
	p->has_greeted = true;
	dp->handles++;
	peer_call(dp->netd->peers, node, tunnel_offer_call.name, request, CALL_MS, on_answer, o);
}

/* ---- receiving ---- */

static struct tunnel_offer_reply accept_key(struct datapath *dp, uint32_t from,
					    const struct tunnel_offer_request *offer)
{
	const struct ipsec_flow in = flow_of(dp, from, true);
	struct tunnel_peer *p = &dp->tunnel_peers->at[from];
	struct ipsec_key key = {.spi = offer->spi};
	int64_t packets = -1;
	size_t size = 0;

	if (offer->encrypts)
		ipsec_flow_require(&in);
	else
		ipsec_flow_allow_plaintext(&in);
	if (!offer->key && (offer->spi ? offer->spi != p->sole_spi_in : !offer->encrypts))
		ipsec_flow_keep_key(&in, offer->spi);
	p->sole_spi_in = offer->key ? 0 : offer->spi;
	if (p->sole_spi_in)
		packets = ipsec_flow_count_packets(&in, offer->spi);
	if (offer->key && has_esp(dp) &&
	    OPENSSL_hexstr2buf_ex(key.key, sizeof(key.key), &size, offer->key, '\0') &&
	    size == sizeof(key.key) && !ipsec_flow_add_key(&in, &key))
		packets = 0;
	explicit_bzero(&key, sizeof(key));
	return (struct tunnel_offer_reply){
		.accepted = true, .has_key = packets >= 0, .has_packets = packets > 0};
}

static void on_offer(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct tunnel_offer_request offer = DECODE(tunnel_offer_request, request);
	struct datapath *dp = ((struct netd *)arg)->datapath;
	struct tunnel_offer_reply reply;
	uint8_t token[6];

	if (!dp || !dp->bpf || !dp->tunnel_peers->has_device || !node_if_up(dp, from) || is_old(dp, from) ||
	    !offer.token || !mac_parse(offer.token, token) ||
	    dip_token_set_in(dip_bpf_get_tables(dp->bpf), from, token)) {
		peer_call_send_reply(call, json_object());
		return;
	}
	reply = accept_key(dp, from, &offer);
	peer_call_send_reply(call, ENCODE(tunnel_offer_reply, .accepted = true, .has_key = reply.has_key,
					  .has_packets = reply.has_packets));
	if (!offer.greets)
		return;
	dp->tunnel_peers->at[from].is_due = true;
	dp->tunnel_peers->at[from].calls = 0;
	director_schedule_selection(dp);
}

/* ---- deciding ---- */

static bool is_known_to_stay(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	return dp->tunnel_peers->at[node].stays >> v->value.index & 1;
}

static bool refuses_plaintext(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	return v->value.requires_esp &&
	       !(accepted_token(dp, node).flags & (DIP_TOKEN_ESP | DIP_TOKEN_NONE)) &&
	       !tunnel_is_set_to_plaintext(dp);
}

bool tunnel_peers_may_carry(const struct datapath *dp, const struct vip *v, const struct node_info *node,
			    const struct link_entry *link)
{
	struct tunnel_route route;

	if (!dp->tunnel_peers || !refuses_plaintext(dp, v, node->number) ||
	    is_known_to_stay(dp, v, node->number))
		return true;
	tunnel_route_get(dp->rtnl, node->ipv4, &route);
	return !tunnel_path_leaves(v, link, &route);
}

static void forget(struct datapath *dp, uint16_t node)
{
	struct dip_table_pointers *tables = dip_bpf_get_tables(dp->bpf);
	const struct ipsec_flow in = flow_of(dp, node, true), out = flow_of(dp, node, false);

	dip_token_set_in(tables, node, nullptr);
	dip_token_set_out(tables, node, nullptr, 0);
	if (!dp->tunnel_peers->has_device) /* the keys were removed with it */
		return;
	end_encryption(dp, node);
	ipsec_flow_allow_plaintext(&in);
	ipsec_flow_keep_key(&in, 0);
	ipsec_flow_keep_key(&out, 0);
	dp->tunnel_peers->at[node] = (struct tunnel_peer){};
}

/* Returns true if the set of blocked VIPs has changed. */
static bool review_paths(struct datapath *dp, const struct node_info *node)
{
	struct tunnel_peer *p = &dp->tunnel_peers->at[node->number];
	const struct tunnel_peer was = *p;
	uint16_t used = 0, leaving = 0;
	struct tunnel_route route = {};
	struct link_entry link;
	int leaves;

	p->blocked = 0;
	for (const struct vip *v = dp->vips; v < dp->vips + DATAPATH_VIPS; v++) {
		if (!v->exposed || !link_entry_get(dp, v, node->number, &link) ||
		    !director_tunnel_reaches(v, &link))
			continue;
		if (!used)
			tunnel_route_get(dp->rtnl, node->ipv4, &route);
		used |= 1 << v->value.index;
		leaves = tunnel_path_leaves(v, &link, &route);
		/* Without a route nothing is sent, so the previous answer stands. */
		if (leaves < 0 ? is_known_to_stay(dp, v, node->number) : !leaves)
			continue;
		leaving |= 1 << v->value.index;
		p->blocked |= refuses_plaintext(dp, v, node->number) << v->value.index;
	}
	p->is_used = used;
	p->stays = used & ~leaving;
	p->wants_esp = leaving && !tunnel_is_set_to_plaintext(dp);
	p->is_due |= p->is_used != was.is_used || p->wants_esp != was.wants_esp;
	if (!was.wants_esp)
		p->wanted_ms = uv_now(dp->netd->loop);
	return p->blocked != was.blocked;
}

static bool review(struct datapath *dp, uint16_t number)
{
	struct dip_table_pointers *tables = dip_bpf_get_tables(dp->bpf);
	const struct node_info *node = dp->tunnel_peers->has_device ? node_if_up(dp, number) : nullptr;
	const struct dip_peer token = accepted_token(dp, number);
	const bool is_known = token.word || tables->conf->tokens_in.peers[number].word ||
			      dp->tunnel_peers->at[number].is_used;
	bool has_changed;

	if (!node) {
		if (is_known)
			forget(dp, number);
		return false;
	}
	if (is_old(dp, number)) {
		if (token.flags & DIP_TOKEN_NONE)
			return false;
		if (is_known)
			forget(dp, number);
		dip_token_set_out(tables, number, (uint8_t[6]){}, DIP_TOKEN_NONE);
		return true;
	}
	has_changed = review_paths(dp, node);
	/* An upgraded node that is reached directly gets no call, so no token would replace its MAC. */
	if (token.flags & DIP_TOKEN_NONE && !dp->tunnel_peers->at[number].is_used)
		dip_token_set_out(tables, number, nullptr, 0);
	call_if_due(dp, number);
	return has_changed;
}

static void review_all(struct datapath *dp)
{
	bool has_changed = false;

	if (!dp->bpf || !dp->synced)
		return;
	for (uint16_t node = 1; node < DIP_NODES_MAX; node++)
		has_changed |= review(dp, node);
	if (has_changed)
		datapath_nodes_update_peer_macs(dp);
}

/* No event reports a change of the setting, of a node's level, or of the routes in all tables. */
static void on_tick(void *arg)
{
	struct datapath *dp = arg;

	for (int i = 0; i < DIP_NODES_MAX; i++)
		dp->tunnel_peers->at[i].calls = 0;
	if (dp->tunnel_peers->esp == ESP_MISSING && !access("/sys/module/esp4", F_OK) &&
	    !dp->tunnel_peers->has_retried) {
		dp->tunnel_peers->has_retried = true;
		dp->tunnel_peers->esp = ESP_UNKNOWN;
	}
	review_all(dp);
}

void tunnel_peers_update(struct datapath *dp, bool has_device)
{
	struct tunnel_peers *t = dp->tunnel_peers;

	if (!t)
		return;
	if (has_device && !t->has_device)
		beat_start(&t->tick);
	t->has_device = has_device;
	review_all(dp);
	if (has_device)
		return;
	beat_stop(&t->tick);
	memset(t->at, 0, sizeof(t->at));
}

bool tunnel_peers_any_encrypted(const struct datapath *dp)
{
	for (uint16_t node = 1; node < DIP_NODES_MAX; node++)
		if (accepted_token(dp, node).flags & DIP_TOKEN_ESP)
			return true;
	return false;
}

/* ---- status, start and stop ---- */

static const char *obstacle(const struct datapath *dp, const struct tunnel_peer *p)
{
	if (dp->tunnel_peers->esp == ESP_MISSING)
		return "this node's kernel has no ESP";
	if (uv_now(dp->netd->loop) - p->wanted_ms < REPORT_MS)
		return nullptr;
	return p->lacks_esp ? "that node's kernel has no ESP" : "ESP packets do not arrive there";
}

void tunnel_peers_append_status_problems(const struct datapath *dp, json_t *list)
{
	for (uint16_t node = 1; node < DIP_NODES_MAX && dp->bpf; node++) {
		const struct tunnel_peer *p = &dp->tunnel_peers->at[node];
		const bool encrypts = accepted_token(dp, node).flags & DIP_TOKEN_ESP;
		const bool is_blocked = p->blocked || encrypts;

		if (!p->wants_esp || (encrypts && (p->spi || !p->lacks_esp)) || !obstacle(dp, p))
			continue;
		json_array_append_new(
			list,
			json_pack("{ss,so,ss}", "severity", is_blocked ? "error" : "warning", "problem",
				  json_sprintf("the tunnel to %s leaves the clients' network and %s: %s",
					       datapath_node_name(dp, node),
					       is_blocked ? "is blocked" : "is not encrypted",
					       obstacle(dp, p)),
				  "remedy", TUNNEL_ESP_REMEDY));
	}
}

int tunnel_peers_start(struct datapath *dp)
{
	dp->tunnel_peers = must(calloc(1, sizeof(*dp->tunnel_peers)));
	dp->tunnel_peers->tick = (struct beat){.every_ms = TICK_MS, .due = on_tick, .arg = dp};
	return peer_register_call_handler(dp->netd->peers, tunnel_offer_call.name, on_offer, dp->netd);
}

void tunnel_peers_stop(struct datapath *dp)
{
	beat_stop(&dp->tunnel_peers->tick);
	free(take_ptr(dp->tunnel_peers));
}
