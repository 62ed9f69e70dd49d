// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-fence freezes all applications of this node while the deadline in the fence record has passed. netd
 * advances the deadline with each lease, so the applications stop before another node may replace them,
 * whatever happens to netd. The program is small, locked in memory and outside netd's cgroup for that reason.
 * It also withdraws the routes of the routed VIPs, because the data path drops all packets without a lease.
 */
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "userland/lib/kernel/net/vip_routes.h"
#include "userland/lib/proto/formats/fence_record.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/fence/freezer.h"
#include "userland/run/fence/watchdog.h"

#define SECOND_NS 1000000000LL
#define PRIORITY  4 /* above netd's */
#define PINGS	  8 /* within the time to the reset */

static struct fence_file file;
static volatile sig_atomic_t stopping;

/* Returns the time from a ping to the reset, or 0 without a watchdog. */
static int64_t update_watchdog(struct fence_record *r)
{
	char path[sizeof(r->watchdog)];

	snprintf(path, sizeof(path), "%.*s", (int)sizeof(path) - 1, r->watchdog);
	r->watchdog_err = watchdog_configure(path, r->watchdog_s);
	return watchdog_reset_s() * SECOND_NS;
}

/*
 * The watchdog is pinged only if it would still fire before the deadline, or if no application can run. The
 * applications are therefore frozen one timeout early. Returns the time of the next check.
 */
static int64_t enforce(struct fence_record *r, int64_t deadline_ns)
{
	int64_t timeout_ns = update_watchdog(r), freeze_ns = deadline_ns - timeout_ns, now = monotonic_ns();
	int64_t next_ns = now + (timeout_ns ? MIN(timeout_ns / PINGS, SECOND_NS) : SECOND_NS);

	if (now < freeze_ns) {
		watchdog_ping();
		if (!r->kill_due)
			freezer_thaw();
		return MIN(next_ns, freeze_ns);
	}
	freezer_freeze();
	if (freezer_is_complete())
		watchdog_ping();
	return next_ns;
}

/* This follows the freezing, because netlink may block. netd restores the routes. Returns the time of the next check. */
static int64_t withdraw_routes(int64_t deadline_ns, int64_t next_ns)
{
	static int last_err;
	int err;

	if (monotonic_ns() < deadline_ns)
		return MIN(next_ns, deadline_ns);
	err = vip_routes_set(nullptr, 0);
	if (err && err != last_err)
		log_err("cannot empty the routing table %d: %s", VIP_ROUTES_TABLE, strerror(-err));
	last_err = err;
	return next_ns;
}

/* At shutdown, the applications that are still exiting must remain fenced. */
static void guard(struct fence_record *r)
{
	while (!stopping || freezer_has_applications()) {
		uint32_t seen = r->changes;
		int64_t deadline_ns = r->deadline_ns;

		if (deadline_ns == FENCE_NO_DEADLINE)
			break;
		fence_await_change(r, seen, withdraw_routes(deadline_ns, enforce(r, deadline_ns)));
	}
	freezer_thaw();
}

static void on_signal(int sig)
{
	stopping = 1;
}

/* This has its own thread, because a busy systemd may take a minute. */
static void *leave_netd(void *arg)
{
	if (cgroup_leave("fence", 0) < 0)
		log_warn("cannot leave netd's cgroup, so whatever stops that cgroup also stops the fencing");
	return nullptr;
}

static void protect_self(void)
{
	pthread_t thread;
	const struct sched_param param = {.sched_priority = PRIORITY};
	const struct sigaction stop = {.sa_handler = on_signal};

	sigaction(SIGTERM, &stop, nullptr);
	signal(SIGPIPE, SIG_IGN);
	if (pthread_create(&thread, nullptr, leave_netd, nullptr) != 0)
		leave_netd(nullptr);
	if (sched_setscheduler(0, SCHED_RR, &param) < 0 ||
	    mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) < 0)
		log_warn("cannot get real-time priority and locked memory: %s; under load, applications may "
			 "be frozen late",
			 strerror(errno));
}

int main(int argc, char **argv)
{
	int err;

	log_init("ssi-fence", LOG_INFO);
	if (argc > 1) {
		log_err("netd starts this program, which takes no arguments; see ssi-fence(8)");
		return 2;
	}
	err = cgroup_mount() ? fence_file_open(&file, FENCE_GUARD) : -ENODEV;
	if (err == -EAGAIN) /* another instance is running */
		return 0;
	if (err < 0) {
		log_err("cannot open %s: %s", cgroup_mount() ? FENCE_RECORD : "the cgroup2 hierarchy",
			strerror(-err));
		return 1;
	}
	file.record->guard = getpid();
	/* COMPAT(0.6): its netd replaces an ssi-fence that does not set this field. */
	file.record->route_guard = getpid();
	freezer_init();
	protect_self();
	guard(file.record);
	watchdog_configure("", 0);
	return 0;
}
