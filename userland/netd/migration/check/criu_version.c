// SPDX-License-Identifier: GPL-2.0
#include "criu_version.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "criu_trial.h"
#include "requirements.h"
#include "userland/lib/proto/tested_criu.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/system/loop/spawn.h"

constexpr unsigned int WATCH_MS = 1000;
constexpr unsigned int ANSWER_MS = 10000;

static struct {
	uv_timer_t timer;
	struct stat file; /* that was asked last */
	bool is_asked;	  /* the answer is pending */
	char version[CRIU_VERSION_SIZE];
} criu;

/* Searches like execvp(). */
struct stat move_criu_file(const struct netd *n)
{
	const char *name = n->conf.criu, *dirs = strchr(name, '/') ? "" : getenv("PATH") ?: "";
	char path[PATH_MAX];
	struct stat st;

	do {
		int len = (int)strcspn(dirs, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", len, dirs, len ? "/" : "", name);
		if (stat(path, &st) == 0)
			return st;
		dirs += len;
	} while (*dirs++);
	return (struct stat){0};
}

bool move_criu_is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_dev == b->st_dev &&
	       memcmp(&a->st_ctim, &b->st_ctim, sizeof(a->st_ctim)) == 0;
}

static void on_version(void *arg, const struct spawn_result *result)
{
	char version[CRIU_VERSION_SIZE] = "";

	criu.is_asked = false;
	sscanf(result->output, "Version: %31s", version);
	if (strcmp(version, criu.version) == 0)
		return;
	strcpy(criu.version, version);
	if (!criu_version_is_permitted(criu.version))
		log_warn(CRIU_UNTESTED_REASON
			 ", so this node refuses migrations, checkpoints and shadows; " CRIU_UNTESTED_REMEDY,
			 criu.version, criu.version);
}

/* A package upgrade replaces the file while netd runs. */
static void ask_if_changed(uv_timer_t *timer)
{
	struct netd *n = timer->data;
	char *argv[] = {n->conf.criu, "--no-default-config", "--version", nullptr};
	const struct stat now = move_criu_file(n);

	if (criu.is_asked || move_criu_is_same_file(&now, &criu.file))
		return;
	criu.file = now;
	criu.is_asked =
		spawn_child_process(n->loop,
				    &(struct spawn_options){argv, .output = SPAWN_CAPTURE,
							    .limit_ms = ANSWER_MS, .done = on_version},
				    nullptr) == 0;
}

void move_criu_watch(struct netd *n)
{
	criu.timer.data = n;
	uv_timer_init(n->loop, &criu.timer);
	uv_timer_start(&criu.timer, ask_if_changed, 0, WATCH_MS);
	uv_unref((uv_handle_t *)&criu.timer);
}

const char *move_criu_refused_version(void)
{
	return criu_version_is_permitted(criu.version) ? nullptr : criu.version;
}

void move_criu_check(struct netd *n, json_t *refusals)
{
	const char *node = member_own_node_name(n->member);
	char reason[192], remedy[192];

	if (move_criu_refused_version()) {
		snprintf(reason, sizeof(reason), CRIU_UNTESTED_REASON " on %s", criu.version, node);
		snprintf(remedy, sizeof(remedy), CRIU_UNTESTED_REMEDY, criu.version);
		move_check_add(refusals, KIND_UNTESTED_CRIU, "", remedy, reason);
		criu.file = (struct stat){
			0}; /* asks again, because CRIU may have been replaced behind a script */
	} else if (criu_trial_lacks_hooks()) {
		snprintf(reason, sizeof(reason), CRIU_HOOKLESS_REASON " on %s", node);
		move_check_add(refusals, KIND_PRELOAD, "", CRIU_HOOKLESS_REMEDY, reason);
		criu_trial_repeat();
	}
}
