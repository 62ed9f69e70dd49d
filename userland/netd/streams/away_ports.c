// SPDX-License-Identifier: GPL-2.0
/* Lists the ports of the applications that have left this node, their home; see away_ports.h. */
#include "away_ports.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/relay/away_ports.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"

#define NEW_FILE AWAY_PORTS_FILE ".new"

static bool changed;
static bool known; /* `written` matches the file */
static struct away_ports written;

/* A migrating application counts as away, because it may leave while netd is down. */
static bool is_away(struct netd *n, const struct app_record *v, uint32_t self)
{
	return (v->node != self || v->state == APP_MOVING) &&
	       strcmp(app_home_node(n, v), member_own_node_name(n->member)) == 0;
}

static bool any_is_away(struct netd *n, uint32_t self)
{
	const struct kddm_object *obj;
	struct app_record app;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &app, sizeof(app));
		if (is_away(n, &app, self))
			return true;
	}
	return false;
}

/* Return false if there are no such ports. */
static bool collect(struct netd *n, struct away_ports *ports)
{
	/* member_own_node_number() is not yet valid right after startup */
	uint32_t self = member_find_node_by_name(n->member, member_own_node_name(n->member));
	const struct kddm_object *obj;
	struct port_claim_record v;
	struct app_record app;
	bool any = false;

	if (!any_is_away(n, self))
		return false;
	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.flags & PORT_SOURCE || !*v.app ||
		    !tables_read_app_record(&n->sets, v.app, &app, nullptr) || !is_away(n, &app, self))
			continue;
		(k->proto == IPPROTO_UDP ? ports->udp : ports->tcp)[k->port / 8] |=
			(uint8_t)(1 << k->port % 8);
		any = true;
	}
	return any;
}

static int replace_file(const struct away_ports *ports)
{
	_close_ int fd = open(NEW_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	ssize_t n = fd < 0 ? -1 : write(fd, ports, sizeof(*ports));

	if (n >= 0 && n != sizeof(*ports))
		return -ENOSPC;
	return n < 0 || rename(NEW_FILE, AWAY_PORTS_FILE) < 0 ? -errno : 0;
}

static void update_file(void *netd, uint64_t index)
{
	static struct away_ports ports;
	static bool failed;
	bool any;
	int err = 0;

	if (!changed)
		return;
	changed = false;
	memset(&ports, 0, sizeof(ports));
	any = collect(netd, &ports);
	if (known && memcmp(&ports, &written, sizeof(ports)) == 0)
		return;
	if (any)
		err = replace_file(&ports);
	else
		unlink(AWAY_PORTS_FILE);
	if (err < 0 && !failed)
		log_warn("local clients of migrated applications are refused while netd restarts: cannot "
			 "write " AWAY_PORTS_FILE ": %s",
			 strerror(-err));
	written = ports;
	failed = changed = err < 0; /* the next log entry repeats the attempt */
	known = !failed;
}

void remote_ports_file_remove(void)
{
	unlink(AWAY_PORTS_FILE);
	known = false;
}

static void object_changed(void *arg, const struct kddm_object *obj)
{
	changed = true;
}

static void object_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	changed = true;
}

static void table_reset(void *arg)
{
	changed = true;
}

static const struct kddm_observer_ops linker = {
	.insert = object_changed,
	.update = object_updated,
	.remove = object_changed,
	.reset = table_reset,
	.entry_done = update_file,
};

int remote_ports_file_start_updates(struct netd *n)
{
	return kddm_add_observer(n->sets.apps, &linker, n) ?: kddm_add_observer(n->sets.ports, &linker, n);
}
