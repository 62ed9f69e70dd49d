// SPDX-License-Identifier: GPL-2.0
/* Connects the two processes of a scan (volume/scan.h). They run beside the steps, so that a failover need not wait. */
#include "userland/netd/system/loop/spawn.h"
#include "volumes_int.h"

static void on_failure(struct volume_local_copy *l, const char *why)
{
	log_warn("volume %s: cannot verify the copies: %s", l->name, why);
	volume_count_setback(l, SETBACK_SCAN);
}

/* The record may have changed, and volume_scan_update() has then abandoned the scan. */
static void on_compared(void *arg, const struct spawn_result *result)
{
	struct volume_local_copy *l = arg;
	struct volume_scan_result *r = &l->scan.result;
	struct drbd_state drbd = {0};

	l->scan.child = nullptr;
	if (!l->netd->apps)
		return;
	*r = (struct volume_scan_result){0};
	drbd_state_read(l->number, 1, &drbd);
	if (!result->failure &&
	    sscanf(result->output, "%u %u %u %u %511[^\n]", &r->saved, &r->unsaved,
		   &r->unreadable[SIDE_OWNER], &r->unreadable[SIDE_MIRROR], r->files) >= 4) {
		l->compared = l->scan.of;
		l->setbacks[SETBACK_SCAN].count = 0;
	} else if (drbd.link == DRBD_CONNECTED) {
		on_failure(l, volume_helper_error_text(result));
	}
	volumes_schedule_reconcile(0);
}

static void on_stream(void *arg, int status, int fd)
{
	struct volume_local_copy *l = arg;
	const struct spawn_options how = {
		.third_fd = fd, .output = SPAWN_CAPTURE, .done = on_compared, .arg = l};
	_close_ int stream = fd;

	l->scan.connects = false;
	if (!l->netd->apps || !l->scan.of.cause)
		return;
	status = status ?: volume_spawn_helper(l->netd, &l->scan.order, how, &l->scan.child);
	if (status)
		on_failure(l, strerror(-status));
}

void volume_scan_begin(struct volume_local_copy *l, const struct volume_table_record *v)
{
	json_auto_t *hello = ENCODE(scan_hello, .volume = l->name, .session = v->session,
				    .epoch = v->findings.epoch, .patient = true);

	l->scan.order = volume_build_helper_request(l, v, VOLUME_SCAN);
	l->scan.of = v->verification;
	l->scan.session = v->session;
	l->scan.connects = true;
	peer_stream_open(l->netd->peers, v->owner.node, volume_scan_call.name, hello, on_stream, l);
}

/* A disk can hang at the same block in every scan. */
void volume_scan_update(struct volume_local_copy *l, const struct volume_table_record *v,
			const struct drbd_state *drbd)
{
	const bool has_failed = v && (v->owner.report.failed || v->mirror.report.failed);
	const bool is_outdated =
		!v || v->session != l->scan.session ||
		(l->scan.of.cause && memcmp(&l->scan.of, &v->verification, sizeof(l->scan.of)));

	if (!has_failed && !is_outdated && drbd->link == DRBD_CONNECTED)
		return;
	if (has_failed && l->scan.child)
		volume_count_setback(l, SETBACK_SCAN);
	spawn_terminate_and_forget_child(&l->scan.child);
	l->scan.of.cause = VERIFY_NONE;
}

/* ---- the owner's side ---- */

static void on_served(void *arg, const struct spawn_result *result)
{
	struct volume_local_copy *l = arg;

	l->scan.child = nullptr;
	if (result->failure)
		log_info("volume %s: %s", l->name, volume_helper_error_text(result));
}

static void peer_scan(void *arg, uint32_t from, json_t *json, int fd)
{
	struct netd *n = arg;
	const struct scan_hello hello = DECODE(scan_hello, json);
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, hello.volume));
	struct volume_local_copy *l = volume_find_local_copy(v, &(struct volume_decision_inputs){0});
	const struct spawn_options how = {
		.third_fd = fd, .output = SPAWN_CAPTURE, .done = on_served, .arg = l};
	_close_ int stream = fd;

	if (!l || v->session != hello.session || v->mirror.node != from)
		return;
	spawn_terminate_and_forget_child(&l->scan.child);
	l->scan.order = volume_build_helper_request(l, v, VOLUME_SERVE);
	l->scan.order.epoch = hello.epoch; /* this node's record may lag */
	l->scan.of.cause = VERIFY_NONE;
	l->scan.session = v->session;
	volume_spawn_helper(n, &l->scan.order, how, &l->scan.child);
}

int volume_scan_register(struct netd *n)
{
	return peer_register_stream_handler(n->peers, volume_scan_call.name, peer_scan, n);
}
