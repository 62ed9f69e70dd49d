// SPDX-License-Identifier: GPL-2.0
/*
 * Watchdog for frozen applications. Progress means a new step, a report from the supervisor, or growth of
 * the image directory. That directory may be on a hung disk, so a dedicated thread polls it. The libuv pool
 * is not used because the Raft log depends on it.
 */
#include "freeze_watch.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/loop/wait_report.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/stamp_age.h"

#define TICK_MS		250
#define TICK_MS_MAX	1000 /* a longer gap means that netd itself was stalled, which is not counted */
#define POLL_US		250000
#define SHOWN_MS	3000   /* shorter pauses are not reported */
#define RESTORED_PER_MS 250000 /* bytes; even a slow machine restores faster */

/*
 * State of the polling thread. The thread frees it after it sees `over`, which may be long after the pause
 * has ended.
 */
struct look {
	atomic_ullong bytes;
	atomic_bool over;
	char dir[];
};

struct freeze_watch {
	struct freeze_watch *next;
	struct netd *netd;
	uv_timer_t timer;
	char app[APP_NAME_MAX];
	enum freeze_for what;
	uint64_t since_ms, ticked_ms; /* event loop time */
	uint64_t waited_ms;	      /* time since the last progress */
	uint64_t extra_ms;	      /* extra time for the data to restore */
	unsigned long long bytes;
	struct look *look; /* NULL until the first tick, or without a thread */
	char *images;
	char until[200];
	freeze_watch_timeout_fn *over; /* NULL once called or disabled */
	void *arg;
};

static struct freeze_watch *pauses;

/* ---- polling the size of the images ---- */

static unsigned long long dir_bytes(const char *path)
{
	unsigned long long bytes = 0;
	struct stat st;

	dir_each(e, opendir(path))
		if (fstatat(e.dir, e.name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode))
			bytes += (unsigned long long)st.st_size + 1;
	return bytes;
}

static void *poll_images_thread(void *arg)
{
	struct look *l = arg;

	while (!atomic_load(&l->over)) {
		atomic_store(&l->bytes, dir_bytes(l->dir));
		usleep(POLL_US);
	}
	free(l);
	return nullptr;
}

static struct look *start_image_poller(const char *dir)
{
	struct look *l = must(calloc(1, sizeof(*l) + strlen(dir) + 1));
	sigset_t all, before;
	pthread_t thread;
	int err;

	strcpy(l->dir, dir);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	err = pthread_create(&thread, nullptr, poll_images_thread, l);
	pthread_sigmask(SIG_SETMASK, &before, nullptr);
	if (err) {
		free(l);
		return nullptr;
	}
	pthread_detach(thread);
	return l;
}

/* ---- one pause ---- */

unsigned int pause_watchdog_timeout_ms(struct netd *n)
{
	return member_get_setting_uint(n->member, "pause_ms");
}

static uint64_t limit_ms(const struct freeze_watch *p)
{
	return pause_watchdog_timeout_ms(p->netd) + p->extra_ms;
}

static void log_waits(const struct freeze_watch *p)
{
	struct supervisors *all = apps_get_supervisor_connections(p->netd->apps);

	wait_report_log(p->app, supervisor_get_pid(supervisors_find_by_app_name(all, p->app)));
}

static void tick(uv_timer_t *t)
{
	struct freeze_watch *p = t->data;
	freeze_watch_timeout_fn *over = p->netd->apps ? p->over
						      : nullptr; /* n->apps is NULL during shutdown */
	uint64_t now = uv_now(p->netd->loop), ms = now - p->ticked_ms;
	unsigned long long bytes;
	char why[sizeof(p->until) + 64];

	if (!p->look && p->images)
		p->look = start_image_poller(p->images);
	bytes = p->look ? atomic_load(&p->look->bytes) : 0;
	p->waited_ms = bytes != p->bytes ? 0 : p->waited_ms + (ms < TICK_MS_MAX ? ms : TICK_MS_MAX);
	p->bytes = bytes;
	p->ticked_ms = now;
	if (!over || p->waited_ms < limit_ms(p))
		return;
	snprintf(why, sizeof(why),
		 p->what == FREEZE_NONE ? "timed out after %.0f s, waiting until %s"
					: "frozen for %.0f s without progress, waiting until %s",
		 (double)p->waited_ms / 1000, p->until);
	p->over = nullptr;
	log_warn("%s: %s", p->app, why);
	log_waits(p);
	over(p->arg, why);
}

struct freeze_watch *pause_watchdog_start(struct netd *n, const char *app, enum freeze_for what,
					  const char *images, freeze_watch_timeout_fn *over, void *arg)
{
	struct freeze_watch *p = must(calloc(1, sizeof(*p)));

	p->netd = n;
	p->what = what;
	p->over = over;
	p->arg = arg;
	p->images = images ? must(strdup(images)) : nullptr;
	p->since_ms = p->ticked_ms = uv_now(n->loop);
	snprintf(p->app, sizeof(p->app), "%s", app);
	p->next = pauses;
	pauses = p;
	uv_timer_init(n->loop, &p->timer);
	p->timer.data = p;
	uv_timer_start(&p->timer, tick, TICK_MS, TICK_MS);
	uv_unref((uv_handle_t *)&p->timer); /* the timer must not delay netd's shutdown */
	return p;
}

/* Set the next awaited condition and restart the timeout. */
static void wait_for(struct freeze_watch *p, uint64_t bytes, const char *fmt, va_list ap)
{
	vsnprintf(p->until, sizeof(p->until), fmt, ap);
	p->extra_ms = bytes / RESTORED_PER_MS;
	p->waited_ms = 0;
}

void pause_watchdog_set_wait_condition(struct freeze_watch *p, uint64_t bytes, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (p)
		wait_for(p, bytes, fmt, ap);
	va_end(ap);
}

void pause_watchdog_wait_without_timeout(struct freeze_watch *p, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (p) {
		wait_for(p, 0, fmt, ap);
		p->over = nullptr;
	}
	va_end(ap);
}

void pause_watchdog_set_pause_reason(struct freeze_watch *p, enum freeze_for what)
{
	if (!p || p->what == what)
		return;
	p->what = what;
	p->since_ms = uv_now(p->netd->loop);
}

static struct freeze_watch *pause_find(const char *app)
{
	struct freeze_watch *p = pauses;

	while (p && strcmp(p->app, app))
		p = p->next;
	return p;
}

void pause_watchdog_note_progress(const char *app)
{
	struct freeze_watch *p = pause_find(app);

	if (p)
		p->waited_ms = 0;
}

static void freeze_watch_free(uv_handle_t *h)
{
	struct freeze_watch *p = h->data;

	free(p->images);
	free(p);
}

void pause_watchdog_stop(struct freeze_watch **of)
{
	struct freeze_watch *p = *of, **at = &pauses;

	*of = nullptr;
	if (!p)
		return;
	while (*at != p)
		at = &(*at)->next;
	*at = p->next;
	if (p->look)
		atomic_store(&p->look->over, true);
	uv_close((uv_handle_t *)&p->timer, freeze_watch_free);
}

/* ---- reporting for `netctl status` ---- */

static bool cluster_has_quorum(struct netd *n)
{
	struct member_cluster_status c;

	member_get_cluster_status(n->member, &c);
	return c.quorum && !c.leaderless;
}

static const char *freeze_watch_remedy(const struct freeze_watch *p, char *text, size_t size)
{
	static const char *const ends[] = {"the migration is rolled back", "the checkpoint is aborted",
					   "the restore is aborted"};
	uint64_t limit = limit_ms(p);

	if (!cluster_has_quorum(p->netd))
		return "bring back the missing nodes or the network to them: without a quorum the operation "
		       "can be neither completed nor rolled back";
	if (!p->over)
		return "wait; if this persists, see `journalctl -u netd`";
	snprintf(text, size, "wait: without progress %s in %.0f s%s%s%s", ends[p->what],
		 (double)(limit > p->waited_ms ? limit - p->waited_ms : 0) / 1000,
		 p->what == FREEZE_FOR_MOVE ? ", or immediately with `netctl cancel " : "",
		 p->what == FREEZE_FOR_MOVE ? p->app : "", p->what == FREEZE_FOR_MOVE ? "`" : "");
	return text;
}

static void add_local_pauses(struct netd *n, json_t *list)
{
	static const char *const names[] = {"move", "checkpoint", "restart"};
	char remedy[256];

	for (const struct freeze_watch *p = pauses; p; p = p->next) {
		uint64_t ms = uv_now(n->loop) - p->since_ms;

		if (ms >= SHOWN_MS && p->what != FREEZE_NONE)
			json_array_append_new(
				list, json_pack("{ss ss ss sI ss ss}", "app", p->app, "node",
						member_own_node_name(n->member), "for", names[p->what], "ms",
						(json_int_t)ms, "until", p->until, "remedy",
						freeze_watch_remedy(p, remedy, sizeof(remedy))));
	}
}

/* Report a migration between other nodes, based on its record. */
static void add_move(struct netd *n, const char *app, const struct migration_record *m, json_t *list)
{
	const char *src = member_node_name(n->member, m->src), *dst = member_node_name(n->member, m->dst);
	uint64_t frozen_ms = stamp_age_ms(m->still_ms);
	bool flipped = m->step == MOVE_FLIPPED;
	char until[200], remedy[200];

	if (!m->still_ms || frozen_ms < SHOWN_MS || m->step == MOVE_ABORTED || pause_find(app))
		return;
	snprintf(until, sizeof(until),
		 flipped ? "%s reports that the application is running" : "%s has received the application",
		 dst);
	snprintf(remedy, sizeof(remedy), "see `netctl status` on %s", flipped ? dst : src);
	json_array_append_new(list, json_pack("{ss ss ss sI ss ss}", "app", app, "node", flipped ? dst : src,
					      "for", "move", "ms", (json_int_t)frozen_ms, "until", until,
					      "remedy", remedy));
}

json_t *pause_watchdog_list_long_pauses(struct netd *n)
{
	json_t *list = json_array();
	const struct kddm_object *obj;

	add_local_pauses(n, list);
	kddm_for_each(n->sets.moves, obj)
	{
		char app[APP_NAME_MAX];
		struct migration_record m;

		tables_key_to_app_name(obj, app);
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		add_move(n, app, &m, list);
	}
	return list;
}
