// SPDX-License-Identifier: GPL-2.0
#include "departure.h"

#include <stdlib.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/failure/fence.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/services/files/node_files.h"
#include "userland/netd/streams/streams.h"
#include "userland/netd/volumes/volumes.h"

#define POLL_MS	 20
#define LIMIT_MS 60000

struct departure {
	struct netd *netd;
	uint64_t until_ms;
	departure_done_fn *done;
	void *arg;
};

static void release_relay(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name);

	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED)
		supervisor_send_request(k, REQUEST(handover, .left = true), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
}

void departure_release_relays(struct netd *n)
{
	if (n->apps)
		supervisors_for_each_app_name(apps_get_supervisor_connections(n->apps), n, release_relay);
}

static const char *find_remaining(struct netd *n)
{
	if (member_get_own_status(n->member) !=
	    MEMBER_IDLE) /* another node has left, or this one has joined again */
		return nullptr;
	if (app_cgroup_any_is_populated() ||
	    supervisors_any_is_busy(apps_get_supervisor_connections(n->apps)))
		return "an application";
	if (services_have_proxies())
		return "a proxy unit";
	if (volumes_any_is_attached())
		return "a volume's device";
	if (streams_is_running())
		return "ssi-streams";
	if (fence_guard_is_running())
		return "ssi-fence";
	return datapath_is_unloaded(n->datapath) ? nullptr : "the data path";
}

static void check(void *arg)
{
	struct departure *d = arg;
	const char *remaining;

	if (!d->netd->ctl) { /* netd has stopped its subsystems */
		free(d);
		return;
	}
	remaining = find_remaining(d->netd);
	if (remaining && uv_now(d->netd->loop) < d->until_ms) {
		deferred_call_schedule(d->netd->loop, POLL_MS, check, d);
		return;
	}
	if (remaining)
		log_warn("%s still remains after this node has left the cluster", remaining);
	d->done(d->arg, remaining);
	free(d);
}

void departure_await(struct netd *n, departure_done_fn *done, void *arg)
{
	struct departure *d = must(malloc(sizeof(*d)));

	*d = (struct departure){n, uv_now(n->loop) + LIMIT_MS, done, arg};
	check(d);
}
