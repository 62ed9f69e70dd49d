// SPDX-License-Identifier: GPL-2.0
#include "director_entries.h"

#include <stdio.h>
#include <string.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/system/net/mac.h"

#define CONF_TYPE 2
#define PREFIX	  "vip/"
#define DRAINS	  "drain/"
#define TEXT_SIZE 256

static const char *const routes[] = {"", "leaving", "announced", "preferred"};
static const char *const steps[] = {"taking", "has", "failed"};
static const char *const ties[] = {"", "owner", "hooks"};

struct key {
	char text[56];
};

static struct key record_key(const struct vip_record *vip, const char *name)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), PREFIX "%x.%llx/%s", vip->index, (unsigned long long)vip->since_ms,
		 name);
	return k;
}

static struct key key_of(const struct vip *v, const char *name)
{
	return record_key(&v->value, name);
}

static struct key link_key(const struct vip *v, uint32_t node)
{
	char number[12];

	snprintf(number, sizeof(number), "%u", node);
	return key_of(v, number);
}

struct kddm_set *director_entries(const struct datapath *dp)
{
	return kddm_find_set_by_id(dp->netd->kddm, CONF_TYPE);
}

static bool has_prefix(const struct kddm_object *obj, const char *prefix)
{
	return obj->key_len >= strlen(prefix) && !memcmp(obj->key, prefix, strlen(prefix));
}

bool director_entry_matters(const struct kddm_object *obj)
{
	return has_prefix(obj, PREFIX) || has_prefix(obj, DRAINS);
}

/* Reads an entry. Returns NULL, with an empty `text`, if it does not exist. */
static const struct kddm_object *get(const struct datapath *dp, struct key k, char text[TEXT_SIZE])
{
	const struct kddm_object *obj = kddm_find_object(director_entries(dp), k.text, strlen(k.text));

	snprintf(text, TEXT_SIZE, "%.*s", obj ? (int)obj->value_len : 0, obj ? (const char *)obj->value : "");
	return obj;
}

static int put(struct datapath *dp, struct kddm_batch *b, struct key k, const char *text, uint32_t owner)
{
	char was[TEXT_SIZE];
	const struct kddm_object *obj = get(dp, k, was);
	uint64_t version = obj ? obj->version : KDDM_ABSENT;
	struct kddm_set *set = director_entries(dp);

	if (!text)
		return obj ? kddm_remove(b, set, k.text, strlen(k.text), version) ?: 1 : 0;
	if (obj && obj->owner == owner && !strcmp(was, text))
		return 0;
	if (owner)
		return kddm_put_and_take_ownership(b, set, k.text, strlen(k.text), text, strlen(text),
						   version, owner)
			       ?: 1;
	return kddm_put(b, set, k.text, strlen(k.text), text, strlen(text), version) ?: 1;
}

/* Returns the index of `word` among the three names, or 0 if it is not found. */
static int word_index(const char *const names[3], const char *word)
{
	return !strcmp(word, names[2]) ? 2 : !strcmp(word, names[1]);
}

bool link_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node, struct link_entry *out)
{
	char text[TEXT_SIZE], mac[MAC_TEXT], place[8], segment[48] = "";

	get(dp, link_key(v, node), text);
	if (sscanf(text, "%17s %7s %47s", mac, place, segment) < 2 || !mac_parse(mac, out->mac))
		return false;
	out->far = !strcmp(place, "far");
	if (!segment[0] || !ipaddr_parse(segment, &out->segment))
		out->segment = (struct ipaddr){};
	return true;
}

int link_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v, const struct link_entry *e)
{
	char text[TEXT_SIZE], mac[MAC_TEXT];

	if (e)
		snprintf(text, sizeof(text), "%s %s%s%s", mac_text(e->mac, mac), e->far ? "far" : "near",
			 e->segment.family ? " " : "", e->segment.family ? ipaddr_text(&e->segment) : "");
	return put(dp, b, link_key(v, datapath_own_node_number(dp)), e ? text : nullptr,
		   datapath_own_node_number(dp));
}

static struct key node_key(const struct vip *v, uint32_t node, const char *kind)
{
	char name[20];

	snprintf(name, sizeof(name), "%u/%s", node, kind);
	return key_of(v, name);
}

struct fault_entry fault_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	char text[TEXT_SIZE], cause[24];
	struct fault_entry e = {};

	if (get(dp, node_key(v, node, "fault"), text) && sscanf(text, "%23s %199[ -~]", cause, e.text) == 2)
		e.fault = serve_fault_by_name(cause);
	return e;
}

int fault_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		    const struct fault_entry *e)
{
	uint32_t self = datapath_own_node_number(dp);
	char text[TEXT_SIZE];

	if (e)
		snprintf(text, sizeof(text), "%s %s", serve_fault_name(e->fault), e->text);
	return put(dp, b, node_key(v, self, "fault"), e ? text : nullptr, self);
}

struct serve_entry serve_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	char text[TEXT_SIZE];

	return get(dp, node_key(v, node, "serve"), text) ? serve_entry_parse(text) : (struct serve_entry){};
}

int serve_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		    const struct serve_entry *e)
{
	uint32_t self = datapath_own_node_number(dp);
	char text[SERVE_ENTRY_TEXT];

	if (e)
		serve_entry_format(e, text);
	return put(dp, b, node_key(v, self, "serve"), e ? text : nullptr, self);
}

enum route_state route_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	enum route_state state = ROUTE_PREFERRED;
	char text[TEXT_SIZE];

	get(dp, node_key(v, node, "route"), text);
	while (state && strcmp(text, routes[state]))
		state--;
	return state;
}

int route_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v, enum route_state state)
{
	uint32_t self = datapath_own_node_number(dp);

	return put(dp, b, node_key(v, self, "route"), state ? routes[state] : nullptr, self);
}

int director_require_of_old_nodes(struct datapath *dp, struct kddm_batch *b, const struct vip_record *vip)
{
	return vip->mode == VIP_AUTO ? put(dp, b, record_key(vip, "way"), "front 0 " AUTO_REASON, 0) : 0;
}

struct director_entry director_entry_get(const struct datapath *dp, const struct vip *v)
{
	char text[TEXT_SIZE], step[8], tie[8] = "";
	const struct kddm_object *obj = get(dp, key_of(v, "front"), text);
	struct director_entry e = {};

	if (obj && sscanf(text, "%u %7s %7s", &e.former, step, tie) >= 2) {
		e.node = obj->owner;
		e.step = word_index(steps, step);
		e.tie = word_index(ties, tie);
	}
	return e;
}

int director_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		       const struct director_entry *e)
{
	char text[TEXT_SIZE];

	if (e)
		snprintf(text, sizeof(text), "%u %s%s%s", e->former, steps[e->step], e->tie ? " " : "",
			 ties[e->tie]);
	return put(dp, b, key_of(v, "front"), e ? text : nullptr, e ? e->node : 0);
}

int director_entries_sweep(struct datapath *dp, struct kddm_batch *b)
{
	struct key stands[DATAPATH_VIPS];
	const struct kddm_object *obj;
	int vips = 0, n = 0;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used)
			stands[vips++] = key_of(&dp->vips[i], "");
	kddm_for_each(director_entries(dp), obj)
	{
		bool wanted = !has_prefix(obj, PREFIX) ||
			      (obj->owner && obj->owner != datapath_own_node_number(dp));
		int err;

		for (int i = 0; i < vips && !wanted; i++)
			wanted = has_prefix(obj, stands[i].text);
		if (wanted)
			continue;
		err = kddm_remove(b, director_entries(dp), obj->key, obj->key_len, obj->version);
		if (err)
			return err;
		n++;
	}
	return n;
}
