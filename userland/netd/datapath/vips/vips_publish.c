// SPDX-License-Identifier: GPL-2.0
/* See vips_publish.h. */
#include "vips_publish.h"

#include <errno.h>
#include <stdlib.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/app_vips_table.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "vips_list.h"

#define WRITE_MS 30000

/* ---- names ---- */

static void add_name(json_t *names, const char *key, size_t len)
{
	size_t end = 0;

	while (end < len && key[end] != '@' && key[end] != '/')
		end++;
	json_object_setn_new(names, key, end, json_true());
}

static void add_keys(json_t *names, struct kddm_set *set)
{
	const struct kddm_object *obj;

	kddm_for_each(set, obj) add_name(names, obj->key, obj->key_len);
}

/* Returns an object whose keys are the names of everything that runs, or can run again without a new declaration. */
static json_t *existing_names(struct netd *n)
{
	const size_t prefix = strlen(JOB_PREFIX);
	const struct kddm_object *obj;
	json_t *names = json_object();

	add_keys(names, n->sets.services);
	add_keys(names, n->sets.apps);
	add_keys(names, n->sets.shadows);
	kddm_for_each(n->sets.suspended, obj)
	{
		const struct kddm_object original = suspended_original(obj);

		if (suspended_origin(obj) == OBJECT_APPS)
			add_name(names, original.key, original.key_len);
	}
	kddm_for_each(kddm_find_set_by_id(n->kddm, OBJECT_CONF), obj)
	{
		if (obj->key_len > prefix && !memcmp(obj->key, JOB_PREFIX, prefix))
			add_name(names, (const char *)obj->key + prefix, obj->key_len - prefix);
	}
	return names;
}

static bool vip_exists(struct netd *n, const struct vip_key *vip)
{
	return kddm_find_object(n->sets.vips, vip, sizeof(*vip));
}

/* An address that an application has had before may now be on another network, so it counts as new too. */
static bool app_has_vip(struct netd *n, const char *app, const struct vip_key *vip)
{
	return vip_exists(n, vip) && app_vips_permit(&n->sets, app, vip);
}

json_t *vips_list_withheld(struct netd *n, const struct vip_key *vip)
{
	json_auto_t *names = nullptr;
	json_t *list = json_array(), *unused;
	const char *name;

	if (kddm_count_objects(n->sets.app_vips) || !vip_exists(n, vip))
		names = existing_names(n);
	json_object_foreach(names, name, unused)
	{
		if (!app_has_vip(n, name, vip))
			json_array_append_new(list, json_string(name));
	}
	return list;
}

/* ---- checking vip-add ---- */

bool vips_publish_selects(const struct vip_publication *wanted, const char *app)
{
	const size_t len = app_vips_key_length(app);
	json_t *name;
	size_t i;

	json_array_foreach(wanted->names, i, name)
	{
		if (json_string_length(name) == len && len && !memcmp(json_string_value(name), app, len))
			return true;
	}
	return wanted->all;
}

static bool check_names(struct netd *n, struct ctl_request *r, const struct vip_publication *wanted)
{
	json_auto_t *names = existing_names(n);
	json_t *name;
	size_t i;

	json_array_foreach(wanted->names, i, name)
	{
		if (wanted->in_file || json_object_get(names, json_string_value(name)))
			continue;
		ctl_fail(r, CTL_FAILED,
			 "use a name from `netctl services` or `netctl apps`, without @NODE; a program "
			 "that starts later needs no option",
			 "--publish: there is no service, application or job %.64s",
			 json_string_value(name) ?: "");
		return false;
	}
	return true;
}

/* The loser of a port has its socket closed, which would also end its service on the other VIPs. */
static bool check_ports(struct netd *n, struct ctl_request *r, const struct vip_key *vip,
			const struct vip_publication *wanted)
{
	const struct kddm_object *record = kddm_find_object(n->sets.vips, vip, sizeof(*vip)), *obj, *rival;

	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_record *v = obj->value;
		struct port_claim_key k = *(const struct port_claim_key *)obj->key;

		if (!record || !*v->app || k.vip == PORT_VIP_LOCAL || v->flags & PORT_SOURCE ||
		    !vips_publish_selects(wanted, v->app) || app_has_vip(n, v->app, vip))
			continue;
		k.vip = ((const struct vip_record *)record->value)->index;
		k.node = 0;
		rival = kddm_find_object(n->sets.ports, &k, sizeof(k));
		if (!rival || rival->owner == obj->owner || (v->share && !rival->owner) ||
		    !strcmp(((const struct port_claim_record *)rival->value)->app, v->app))
			continue;
		ctl_fail(r, CTL_FAILED,
			 "free that port, which `netctl ports` shows, or publish only other names",
			 "%s cannot publish %s, because its port %u is already in use there",
			 vip_address_text(vip), v->app, k.port);
		return false;
	}
	return true;
}

/* COMPAT(0.6): such a node publishes every application on every VIP. */
static bool check_level(struct netd *n, struct ctl_request *r, const struct vip_key *vip,
			const struct vip_publication *wanted)
{
	json_auto_t *withheld = vips_list_withheld(n, vip);
	json_t *name;
	size_t i;

	json_array_foreach(withheld, i, name)
	{
		if (member_all_have_feature_level(n->member, LEVEL_0_7) ||
		    vips_publish_selects(wanted, json_string_value(name)))
			continue;
		ctl_fail(r, CTL_FAILED, "upgrade all nodes first, or accept that with --publish-all",
			 "%s would publish %s, because some nodes have an older release",
			 vip_address_text(vip), json_string_value(name));
		return false;
	}
	return true;
}

bool vips_publish_check(struct netd *n, struct ctl_request *r, const struct vip_key *vip,
			const struct vip_publication *wanted)
{
	return check_names(n, r, wanted) && check_ports(n, r, vip, wanted) && check_level(n, r, vip, wanted);
}

/* ---- writing the records ---- */

struct publication {
	struct netd *netd;
	struct vip_key vip;
	const struct vip_publication *wanted;
	vips_publish_fn *done;
	void *arg;
};

/* Returns KDDM_NO_CHANGE, 0 or -errno. */
static int put_record(const struct publication *p, struct kddm_batch *b, const char *name, bool exists)
{
	struct netd *n = p->netd;
	const struct kddm_object *old = kddm_find_object(n->sets.app_vips, name, strlen(name)), *obj;
	const bool gets = app_has_vip(n, name, &p->vip) || (exists && vips_publish_selects(p->wanted, name));
	struct listen_list list = {};

	if (gets == app_vips_permit(&n->sets, name, &p->vip))
		return KDDM_NO_CHANGE;
	if (!member_all_have_feature_level(n->member, LEVEL_0_7))
		return -EPROTONOSUPPORT; /* COMPAT(0.6): the name has appeared after check_level() */
	kddm_for_each(n->sets.vips, obj)
	{
		if (app_vips_permit(&n->sets, name, obj->key))
			vip_list_add(&list, obj->key);
	}
	if (gets)
		vip_list_add(&list, &p->vip);
	return kddm_put(b, n->sets.app_vips, name, strlen(name), &list, sizeof(list),
			old ? old->version : KDDM_ABSENT);
}

static int fill(void *arg, struct kddm_batch *b)
{
	const struct publication *p = arg;
	json_auto_t *existing = existing_names(p->netd), *names = json_copy(existing);
	int result = KDDM_NO_CHANGE;
	const char *name;
	json_t *unused;

	if (!vip_exists(p->netd, &p->vip) && kddm_count_objects(p->netd->sets.vips) >= LISTEN_MAX)
		return KDDM_NO_CHANGE; /* vip-add is about to fail */
	add_keys(names, p->netd->sets.app_vips);
	json_object_foreach(names, name, unused)
	{
		const int err = put_record(p, b, name, json_object_get(existing, name));

		if (err < 0)
			return err == -E2BIG ? 0 : err; /* the next batch has the rest */
		result = err ? result : 0;
	}
	return result;
}

static void on_written(void *arg, int status, uint64_t index)
{
	_free_ struct publication *p = arg;

	p->done(p->arg, status ?: index != 0);
}

static void on_caught_up(void *arg, int status)
{
	static const struct kddm_write_retry_ops write = {
		.fill = fill, .done = on_written, .limit_ms = WRITE_MS};
	struct publication *p = arg;

	if (status)
		on_written(p, status, 0);
	else
		kddm_write_with_retry(p->netd->kddm, &write, p);
}

/* The barrier reveals a service that another node has just added. */
void vips_publish_write(struct netd *n, const struct vip_key *vip, const struct vip_publication *wanted,
			vips_publish_fn *done, void *arg)
{
	struct publication *p = must(malloc(sizeof(*p)));

	*p = (struct publication){n, *vip, wanted, done, arg};
	kddm_read_barrier(n->kddm, on_caught_up, p);
}

/* ---- declarations ---- */

json_t *vips_of_app(struct netd *n, const char *app)
{
	const struct kddm_object *obj;
	json_t *vips = json_array();

	kddm_for_each(n->sets.vips, obj)
	{
		if (app_vips_permit(&n->sets, app, obj->key))
			json_array_append_new(vips, json_string(vip_address_text(obj->key)));
	}
	return vips;
}

json_t *vips_added_until(struct netd *n, uint64_t unix_ms)
{
	const struct kddm_object *obj;
	json_t *vips = json_array();

	kddm_for_each(n->sets.vips, obj)
	{
		if (((const struct vip_record *)obj->value)->since_ms <= unix_ms)
			json_array_append_new(vips, json_string(vip_address_text(obj->key)));
	}
	return vips;
}

static bool is_listed(json_t *vips, const struct vip_key *vip)
{
	const struct ipaddr wanted = ipaddr_of(vip->family, vip->addr);
	struct ipaddr addr;
	json_t *text;
	size_t i;

	json_array_foreach(vips, i, text)
	{
		if (ipaddr_parse(json_string_value(text) ?: "", &addr) && ipaddr_equal(&addr, &wanted))
			return true;
	}
	return !vips;
}

const char *vips_find_unlisted(struct netd *n, json_t *vips)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.vips, obj)
	{
		if (!is_listed(vips, obj->key))
			return vip_address_text(obj->key);
	}
	return nullptr;
}

void vips_declare_app(struct netd *n, struct kddm_batch *b, const char *app, json_t *vips)
{
	const size_t len = app_vips_key_length(app);
	const struct kddm_object *obj;
	struct listen_list list = {};

	if (vips_find_unlisted(n, vips)) {
		kddm_for_each(n->sets.vips, obj)
		{
			if (is_listed(vips, obj->key))
				vip_list_add(&list, obj->key);
		}
		kddm_require(b, kddm_put(b, n->sets.app_vips, app, len, &list, sizeof(list), KDDM_ANY));
	} else if (app_vips_find(&n->sets, app)) {
		json_auto_t *names = existing_names(n);

		if (!json_object_getn(names, app, len))
			kddm_require(b, kddm_remove(b, n->sets.app_vips, app, len, KDDM_ANY));
	}
}
