// SPDX-License-Identifier: GPL-2.0
/*
 * Patches the interval timers and POSIX timers in the images. A one-shot timer that expired during the dump
 * expires again (see ckpt/preload/tasks/timer_signals.c). A disarmed CPU timer that still has an interval stays
 * disarmed; CRIU would start it, and its signal would kill the program.
 *
 * The same image has the resource limits, which are lowered to what this node grants. CRIU ignores that the kernel
 * rejects a hard limit, and the process would get CRIU's own soft limit too.
 */
#include <errno.h>
#include <stdio.h>

#include "ckpt/criu/criu_fds.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "userland/lib/kernel/limit_ceiling.h"
#include "userland/lib/util/cleanup.h"

enum core_field { CORE_TASK = 3, TASK_TIMERS = 7, TASK_LIMITS = 8 };
enum limit_field { LIMIT_SOFT = 1, LIMIT_HARD = 2 };
enum timers_field { TIMERS_REAL = 1, TIMERS_VIRTUAL = 2, TIMERS_PROF = 3, TIMERS_POSIX = 4 };
enum posix_field { POSIX_ID = 1, POSIX_TIMES = 7 };
#define ITIMER_TIMES 1
/* Both kinds of timer have these four fields in a row. */
enum time_offset { EACH_S, EACH_FRACTION, LEFT_S, LEFT_FRACTION };

struct patching {
	int dir;
	const struct expired_timer_signal *late;
	size_t n_late;
	rlim_t ceiling[RLIM_NLIMITS];
};

static bool is_zero(struct protobuf_reader timer, unsigned int seconds)
{
	return !protobuf_get_field(timer, seconds).value && !protobuf_get_field(timer, seconds + 1).value;
}

/* Overwrites a field in place, keeping its encoded length, into which `value` must fit. */
static void overwrite(struct protobuf_reader message, unsigned int number, uint64_t value)
{
	struct protobuf_field f;

	for (const unsigned char *at = message.at; protobuf_decode_next_field(&message, &f) > 0;
	     at = message.at)
		for (unsigned char *to = (unsigned char *)at + 1; f.number == number && to < message.at;
		     to++, value >>= 7)
			*to = (unsigned char)((value & 0x7f) | (to + 1 < message.at ? 0x80 : 0));
}

static bool expired_late(const struct patching *p, pid_t pid, int64_t timer)
{
	for (size_t i = 0; i < p->n_late; i++)
		if (p->late[i].pid == pid && p->late[i].timer == timer)
			return true;
	return false;
}

static bool patch_timer(const struct patching *p, pid_t pid, const struct protobuf_field *timer)
{
	bool posix = timer->number == TIMERS_POSIX;
	unsigned int times = posix ? POSIX_TIMES : ITIMER_TIMES;

	if (!is_zero(timer->bytes, times + LEFT_S))
		return false;
	if (timer->number == TIMERS_VIRTUAL || timer->number == TIMERS_PROF) {
		if (is_zero(timer->bytes, times + EACH_S))
			return false;
		overwrite(timer->bytes, times + EACH_S, 0);
		overwrite(timer->bytes, times + EACH_FRACTION, 0);
		return true;
	}
	if (!expired_late(p, pid,
			  posix ? (int64_t)protobuf_get_field(timer->bytes, POSIX_ID).value
				: TIMER_SIGNAL_ALARM))
		return false;
	overwrite(timer->bytes, times + LEFT_FRACTION, 1);
	return true;
}

static bool patch_limits(const struct patching *p, struct protobuf_reader limits)
{
	struct protobuf_field limit;
	bool changed = false;

	for (int i = 0; i < RLIM_NLIMITS && protobuf_decode_next_field(&limits, &limit) > 0; i++)
		for (unsigned int field = LIMIT_SOFT; field <= LIMIT_HARD; field++)
			if (protobuf_get_field(limit.bytes, field).value > p->ceiling[i]) {
				overwrite(limit.bytes, field, p->ceiling[i]);
				changed = true;
			}
	return changed;
}

static int patch_process(void *arg, pid_t pid)
{
	const struct patching *p = arg;
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader core, task, timers;
	struct protobuf_field timer;
	bool changed;
	char name[32];
	int err;

	snprintf(name, sizeof(name), "core-%d.img", pid);
	err = criu_image_load_single_entry(p->dir, name, CRIU_IMAGE_CORE, &data, &core);
	if (err)
		return err;
	task = protobuf_get_field(core, CORE_TASK).bytes;
	changed = patch_limits(p, protobuf_get_field(task, TASK_LIMITS).bytes);
	timers = protobuf_get_field(task, TASK_TIMERS).bytes;
	while (protobuf_decode_next_field(&timers, &timer) > 0)
		changed |= patch_timer(p, pid, &timer);
	if (!changed)
		return 0;
	return criu_image_replace_file_with_one_entry(p->dir, name, CRIU_IMAGE_CORE, core.at,
						      (size_t)(core.end - core.at));
}

int process_timers_patch_images(int dir)
{
	_free_ unsigned char *late = nullptr;
	size_t size = 0;
	int err = criu_image_read_whole_file(dir, TIMER_SIGNALS_FILE, &late, &size);
	struct patching p = {dir, (const struct expired_timer_signal *)late, size / sizeof(*p.late), {}};

	for (int i = 0; i < RLIM_NLIMITS; i++)
		p.ceiling[i] = limit_ceiling(i);
	return err && err != -ENOENT ? err : criu_images_for_each_process(dir, patch_process, &p);
}
