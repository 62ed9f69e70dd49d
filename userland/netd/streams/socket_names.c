// SPDX-License-Identifier: GPL-2.0
#include "socket_names.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "userland/lib/proto/relay/socket_names.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/streams/home_ports.h"
#include "userland/netd/streams/socket_lists.h"
#include "userland/netd/system/loop/later.h"

constexpr uint64_t RETRY_MS = 500; /* while something is awaited */
constexpr int64_t AWAIT_MS =
	3000; /* an application that reports no list by then counts as having no sockets */

static struct netd *netd;
static json_t *view;
static struct later *due;

/* An application that is away from its home, or is migrating. */
struct away {
	char name[APP_NAME_MAX];
	struct app_record record;
	const char *home;
	uint32_t target; /* of its migration, or 0 */
};

struct making {
	json_t *view;
	bool wanted[NODES_MAX + 1];
	bool is_any_away;
};

static bool is_at_home(const struct away *a)
{
	return !strcmp(a->home, member_node_name(netd->member, a->record.node));
}

static void for_each_away(void (*fn)(struct making *m, const struct away *a), struct making *m)
{
	const struct kddm_object *obj;
	struct migration_record move;
	struct away a;

	kddm_for_each(netd->sets.apps, obj)
	{
		tables_key_to_app_name(obj, a.name);
		tables_copy_value_zero_padded(obj, &a.record, sizeof(a.record));
		a.home = app_home_node(netd, &a.record);
		a.target = tables_read_migration_record(&netd->sets, a.name, &move, nullptr) ? move.dst : 0;
		if (a.target || !is_at_home(&a))
			fn(m, &a);
	}
}

/* ---- the view ---- */

/* After a restart of netd, the previous view stands in until the home node has answered. */
static void add_home(struct making *m, const struct away *a)
{
	const uint32_t self = member_own_node_number(netd->member),
		       node = member_find_node_by_name(netd->member, a->home);
	const bool is_up = node && member_node_is_alive(netd->member, node);
	json_t *list, *names;

	m->is_any_away = true;
	if (json_object_get(m->view, a->home) ||
	    (node != self && a->record.node != self && a->target != self))
		return;
	list = is_up ? socket_lists_of(node) ?: json_object_get(view, a->home) : nullptr;
	names = json_object_get(list, "names");
	json_object_set_new(m->view, a->home,
			    json_pack("{sb sO* sO* sO* s{} s{} sb}", "up", is_up, "names", names, "held",
				      json_object_get(list, "held"), "edits", json_object_get(list, "edits"),
				      "apps", "local", "complete", !is_up || names));
	json_object_set_new(json_object_get(m->view, a->home), "ports", home_ports_elsewhere(netd, a->home));
	m->wanted[node] = true;
}

/* During a migration no node lists the application, so its previous list remains valid. */
static void add_app(struct making *m, const struct away *a)
{
	json_t *home = json_object_get(m->view, a->home), *names,
	       *old = json_object_get(json_object_get(json_object_get(view, a->home), "apps"), a->name);
	const json_int_t run = (json_int_t)a->record.since_ms;
	const uint32_t self = member_own_node_number(netd->member);
	json_int_t until_ms = 0;

	if (!home)
		return;
	m->wanted[a->record.node] = m->wanted[a->target] = true;
	if (a->record.node == self || a->target == self)
		json_object_set_new(json_object_get(home, "local"), a->name,
				    json_boolean(a->record.node != self));
	if (field_int(old, "run") != run)
		old = nullptr;
	if (is_at_home(a) && !old)
		return;
	names = json_object_get(json_object_get(socket_lists_of(a->record.node), "apps"), a->name)
			?: json_object_get(old, "names");
	if (!names && app_status(netd, a->name).state == APP_IS_STARTING)
		names = json_null();
	if (!names)
		until_ms = field_int(old, "until_ms") ?: boottime_ms() + AWAIT_MS;
	if (until_ms > boottime_ms())
		json_object_set_new(home, "complete", json_false());
	json_object_set_new(json_object_get(home, "apps"), a->name,
			    json_pack("{ss sI sO* sI}", "node",
				      member_node_name(netd->member, a->record.node), "run", run, "names",
				      names, "until_ms", until_ms));
}

static void update(void *arg);

static void update_soon(void)
{
	deferred_call_cancel(&due);
	due = deferred_call_schedule(netd->loop, 0, update, nullptr);
}

/* Return false if ssi-streams may lack the view. One that is not running reads it when it starts. */
static bool set_view(json_t *next)
{
	static bool is_told = true;

	if (!json_equal(next, view)) {
		if (socket_names_write(SOCKET_NAMES_VIEW, next) < 0)
			return false;
		json_decref(view);
		view = json_incref(next);
		is_told = false;
	}
	return is_told = is_told || streams_tell(STREAMS_NAMES, "", "", -1) != -EAGAIN;
}

static bool is_complete(void)
{
	const char *name;
	json_t *home;

	json_object_foreach(view, name, home)
	{
		if (!field_true(home, "complete"))
			return false;
	}
	return true;
}

static void update(void *arg)
{
	struct making m = {};
	bool is_settled = false;

	due = nullptr;
	if (!netd->member)
		return;
	if (apps_initial_reconcile_is_done(netd)) {
		m.view = json_object();
		for_each_away(add_home, &m);
		for_each_away(add_app, &m);
		ephemeral_ports_note_localhost(netd->datapath,
					       m.is_any_away && node_localhost_mode(netd) != STREAMS_STAY);
		is_settled = set_view(m.view) && is_complete();
		is_settled &= socket_lists_select(m.wanted);
		json_decref(m.view);
	}
	if (!is_settled && !due)
		due = deferred_call_schedule(netd->loop, RETRY_MS, update, nullptr);
}

static json_t *listed_pipe(json_t *source, const char *path)
{
	return json_object_get(json_object_get(json_object_get(source, "names"), "pipes"), path);
}

static const char *reader_of(json_t *of_home, const char *path)
{
	const char *app;
	json_t *entry;

	json_object_foreach(json_object_get(of_home, "apps"), app, entry)
	{
		if (listed_pipe(entry, path))
			return app;
	}
	return listed_pipe(of_home, path) ? "" : nullptr;
}

static const char *server_of(json_t *of_home, const char *path)
{
	json_t *entry;
	const char *held = field_string(json_object_get(of_home, "held"), path), *app;

	if (!held && json_is_array(json_object_get(json_object_get(of_home, "names"), path)))
		return "";
	json_object_foreach(json_object_get(of_home, "apps"), app, entry)
	{
		if (json_is_array(json_object_get(json_object_get(entry, "names"), path)))
			return app;
	}
	return held;
}

/* The key of an abstract name includes the socket's type; see ckpt/external/own_sockets.h. */
static const char *server_of_abstract(json_t *of_home, const char *name)
{
	char key[2 * sizeof(struct sockaddr_un) + 5] = "@?00";
	const char *server = nullptr;

	for (size_t i = 0; i < sizeof(struct sockaddr_un) && name[i]; i++)
		snprintf(key + 4 + 2 * i, 3, "%02x", (unsigned char)name[i]);
	for (int type = SOCK_STREAM; !server && type <= SOCK_SEQPACKET; type++) {
		key[1] = (char)('0' + type);
		server = server_of(of_home, key);
	}
	return server;
}

const char *socket_names_server(const char *home, const char *path)
{
	json_t *of_home = json_object_get(view, home);

	return *path == '@' ? server_of_abstract(of_home, path + 1)
			    : server_of(of_home, path) ?: reader_of(of_home, path);
}

/* ---- changes of the tables ---- */

static void object_changed(void *arg, const struct kddm_object *obj)
{
	update_soon();
}

static void object_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	update_soon();
}

static void table_reset(void *arg)
{
	update_soon();
}

static const struct kddm_observer_ops observer = {
	.insert = object_changed,
	.update = object_updated,
	.remove = object_changed,
	.reset = table_reset,
};

int socket_names_start(struct netd *n)
{
	netd = n;
	view = json_load_file(SOCKET_NAMES_VIEW, 0, nullptr) ?: json_object();
	update_soon();
	return socket_lists_start(n, update_soon)
		       ?: kddm_add_observer(n->sets.apps, &observer, n)
		       ?: kddm_add_observer(n->sets.moves, &observer, n)
		       ?: kddm_add_observer(kddm_find_set_by_id(n->kddm, OBJECT_NODES), &observer, n)
		       ?: kddm_add_observer(kddm_find_set_by_id(n->kddm, OBJECT_CONF), &observer, n);
}
