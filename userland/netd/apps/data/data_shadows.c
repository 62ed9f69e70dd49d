// SPDX-License-Identifier: GPL-2.0
/*
 * Decides about the copies that shadows have left on this node (shadow_copy.h), whatever has ended the shadow. Such a copy
 * is deleted only after the node with the current copy has confirmed that it has the directory. If that node is dead or
 * has lost the directory, the copy becomes an old copy, to which `netctl data revert` can return.
 */
#include <pthread.h>
#include <stdatomic.h>

#include "data_int.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/appfiles/shadow_copy.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/operations/app_operation.h"

#define SLOW_MS	 10000
#define QUICK_MS 300
#define QUICK_PASSES \
	15 /* after a change of the table `shadows`, until the supervisor has let go of its copy */

/* The examination of one spared copy. */
struct review {
	struct netd *netd;
	struct spared_copy spared;
	uv_work_t work;
	int err;
};

static struct {
	uv_timer_t timer;
	unsigned int quick_passes, reviews;
	uint64_t started_ms; /* uv_now() */
	atomic_bool sweeps;
} copies;

static void *sweep(void *unused)
{
	shadow_copies_sweep();
	copies.sweeps = false;
	return nullptr;
}

/* The exit of netd would wait for a thread of libuv. */
static void start_sweep(void)
{
	pthread_t thread;

	if (atomic_exchange(&copies.sweeps, true))
		return;
	if (pthread_create(&thread, nullptr, sweep, nullptr) == 0)
		pthread_detach(thread);
	else
		copies.sweeps = false;
}

static void review_end(struct review *r, bool releases)
{
	if (releases) {
		shadow_copy_release(&r->spared.copy);
		start_sweep();
	}
	copies.reviews--;
	free(r);
}

static const struct kddm_object *record_of(const struct review *r)
{
	const struct kddm_object *obj = data_table_find_app_dir(&r->netd->sets, r->spared.app, r->spared.dir);

	return obj && data_record_find_current_copy(data_record_of_object(obj)) ? obj : nullptr;
}

static const struct data_dir_node_entry *own_entry(const struct review *r, const struct kddm_object *obj)
{
	return data_record_entry_for_node(data_record_of_object(obj), member_own_node_name(r->netd->member));
}

/* ---- keeping a copy: first the table, then the disk ---- */

static int keep_fill(void *arg, struct kddm_batch *b)
{
	const struct review *r = arg;
	const struct kddm_object *obj = r->netd->apps ? record_of(r) : nullptr;
	const struct data_dir_node_entry *e = obj ? own_entry(r, obj) : nullptr;
	struct data_dir_record v;

	if (!e || e->state || data_entry_pending_task(e))
		return -EBUSY;
	if (e->old == OLD_KEPT && e->old_ms == r->spared.round_ms)
		return KDDM_NO_CHANGE;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (!data_record_add_shadow_copy(&v, member_own_node_name(r->netd->member), r->spared.round_ms))
		return -ENOSPC;
	return data_table_batch_add_put(b, &r->netd->sets, obj, &v);
}

static void rename_copy(uv_work_t *work)
{
	struct review *r = work->data;

	r->err = data_copy_keep_tagged(r->spared.dir, r->spared.copy.tag);
}

static void on_renamed(uv_work_t *work, int status)
{
	struct review *r = work->data;

	if (r->err)
		log_warn(
			"data directory %s: cannot make the shadow's copy an old copy: %s; netd keeps trying",
			r->spared.dir, strerror(-r->err));
	else
		log_notice(
			"data directory %s: the shadow's last round is kept; `netctl data revert %s` uses it",
			r->spared.dir, r->spared.app);
	review_end(r, !r->err);
}

static void on_recorded(void *arg, int status, uint64_t index)
{
	struct review *r = arg;

	r->work.data = r;
	if (status < 0 || uv_queue_work(r->netd->loop, &r->work, rename_copy, on_renamed) < 0)
		review_end(r, false);
}

/* The disk may not be mounted yet. */
static void keep(struct review *r)
{
	static const struct kddm_write_retry_ops write = {.fill = keep_fill, .done = on_recorded};

	if (data_copy_has_tagged(r->spared.dir, r->spared.copy.tag))
		kddm_write_with_retry(r->netd->kddm, &write, r);
	else
		review_end(r, false);
}

/* ---- the decision ---- */

/* A node that has not replied may be declared dead soon, and a later pass decides. */
static void on_surveyed(void *arg, json_t *seen)
{
	struct review *r = arg;
	const struct kddm_object *obj = r->netd->apps ? record_of(r) : nullptr;
	const struct data_dir_node_entry *current =
		obj ? data_record_find_current_copy(data_record_of_object(obj)) : nullptr;
	json_t *look = current ? data_dirs_survey_get_result(seen, current->node, r->spared.dir) : nullptr;
	const uint64_t identity = (uint64_t)field_int(look, "identity");

	if (look && (!identity || data_entry_dir_identity_differs(current, identity)))
		keep(r);
	else
		review_end(r, look);
}

static void review_begin(void *netd, const struct spared_copy *spared)
{
	struct review *r = must(malloc(sizeof(*r)));
	json_auto_t *paths = json_pack("[s]", spared->dir);
	const struct kddm_object *obj;
	struct netd *n = netd;

	*r = (struct review){n, *spared};
	copies.reviews++;
	obj = record_of(r);
	if (app_is_being_restored(spared->app) || (obj && own_entry(r, obj)->incoming))
		review_end(r, false); /* a rollback may still return the copy */
	else if (!obj || !paths)
		review_end(r, true);
	else if (member_node_is_alive(
			 n->member,
			 member_find_node_by_name(
				 n->member, data_record_find_current_copy(data_record_of_object(obj))->node)))
		data_dirs_survey_all_nodes(n, paths, false, on_surveyed, r);
	else
		keep(r);
}

static void release(void *unused, const struct spared_copy *spared)
{
	shadow_copy_release(&spared->copy);
}

static void on_timer(uv_timer_t *t)
{
	struct netd *n = t->data;

	uv_timer_start(t, on_timer, copies.quick_passes ? QUICK_MS : SLOW_MS, 0);
	copies.quick_passes -= !!copies.quick_passes;
	if (!n->apps || copies.reviews || access(SHADOW_COPIES, F_OK) < 0)
		return;
	if (apps_initial_reconcile_is_done(n) && member_get_own_status(n->member) == MEMBER_LIVE)
		shadow_copies_for_each_spared(review_begin, n);
	else if (member_get_own_status(n->member) == MEMBER_IDLE &&
		 uv_now(n->loop) - copies.started_ms > SLOW_MS)
		shadow_copies_for_each_spared(release, nullptr); /* the node has left its cluster */
	start_sweep();
}

static void hurry(void *arg)
{
	copies.quick_passes = QUICK_PASSES;
	if (uv_timer_get_due_in(&copies.timer) > QUICK_MS)
		uv_timer_start(&copies.timer, on_timer, QUICK_MS, 0);
}

static void on_removed(void *arg, const struct kddm_object *old)
{
	hurry(arg);
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	hurry(arg);
}

int data_shadow_copies_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {
		.update = on_updated, .remove = on_removed, .reset = hurry};

	uv_timer_init(n->loop, &copies.timer);
	uv_unref((uv_handle_t *)&copies.timer);
	copies.timer.data = n;
	copies.started_ms = uv_now(n->loop);
	copies.quick_passes = QUICK_PASSES;
	uv_timer_start(&copies.timer, on_timer, 0, 0);
	return kddm_add_observer(n->sets.shadows, &observer, n);
}
