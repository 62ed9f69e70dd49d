// SPDX-License-Identifier: GPL-2.0
/*
 * DRBD's usermode helper. The kernel has one helper for all resources, so the calls for the operator's own resources
 * are passed on to the previous helper.
 */
#include <limits.h>
#include <sys/file.h>
#include <sys/param.h>

#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/clock.h"
#include "volume.h"

#define PARAMETER      "/sys/module/drbd/parameters/usermode_helper"
#define PREVIOUS       VOLUME_RUN_DIR "/helper"
#define DEFAULT_HELPER "/sbin/drbdadm"
#define PEER_IS_FENCED 4
#define POLL_MAX_US    500000
#define PATIENCE_MS    10000 /* leaves netd time to resume the writes of an application that is shutting down */

static int set_helper(const char *path)
{
	_close_ int fd = open(PARAMETER, O_WRONLY | O_CLOEXEC);

	return fd < 0 || write(fd, path, strlen(path)) < 0 ? fail("cannot write to " PARAMETER ": %m") : 0;
}

static const char *previous_helper(void)
{
	static char path[PATH_MAX];

	return readlink(PREVIOUS, path, sizeof(path) - 1) > 0 ? path : DEFAULT_HELPER;
}

int hook_install(void)
{
	_free_ char *self = realpath("/proc/self/exe", nullptr);
	_fclose_ FILE *f = fopen(PARAMETER, "re");
	char current[128];

	if (!self || !f || fscanf(f, "%127[^\n]", current) != 1)
		return fail("cannot read " PARAMETER ": %m");
	if (!strcmp(current, self))
		return 0;
	if (strcmp(basename(current), basename(self)) != 0 && replace_symlink(current, PREVIOUS))
		return -1;
	return set_helper(self);
}

void hook_uninstall(void)
{
	if (faccessat(AT_FDCWD, PREVIOUS, F_OK, AT_SYMLINK_NOFOLLOW) == 0 && access(PARAMETER, F_OK) == 0)
		set_helper(previous_helper());
	unlink(PREVIOUS);
}

bool system_is_stopping(void)
{
	tool_status(WORDS("systemctl", "is-system-running"));
	return !strcmp(tool_last_line(), "stopping");
}

/* A process that waits for a held write cannot exit, and systemd's final sync would wait too. */
static void give_up_writes(unsigned int number)
{
	_close_ int lock = open(volume_run_file(number, "order").path, O_RDONLY | O_CLOEXEC);
	char app[VOLUME_NAME_SIZE] = "", scope[PATH_MAX];
	struct drbd_state state;

	if (flock(lock, LOCK_EX | LOCK_NB) < 0 || drbd_state_read(number, 1, &state) < 0 || !state.held)
		return;
	readlink(volume_run_file(number, "user").path, app, sizeof(app) - 1);
	snprintf(scope, sizeof(scope), "%.3000s/" APP_SLICE "/%s", cgroup_root() ?: "", app_scope(app).name);
	if (access(scope, F_OK) < 0 || cgroup_write(scope, "cgroup.kill", "1") == 0)
		drbd_evict(number);
}

/*
 * DRBD asks whether the copy may be written without its peer. netd decides that, and then promotes the device or
 * resumes its I/O. This function therefore only confirms a decision, and never releases the held writes of a running
 * application. If no decision comes while the machine shuts down, it kills the application first.
 */
static int fence_peer(unsigned int number)
{
	uint64_t asked_ms = monotonic_ms();
	struct drbd_state state;

	for (useconds_t us = 20000; drbd_state_read(number, 1, &state) == 0 && state.disk != DRBD_ABSENT;
	     us = MIN(2 * us, POLL_MAX_US)) {
		if (!state.held)
			return PEER_IS_FENCED;
		usleep(us);
		if (monotonic_ms() - asked_ms < PATIENCE_MS)
			continue;
		asked_ms = monotonic_ms();
		if (system_is_stopping())
			give_up_writes(number);
	}
	return EXIT_FAILURE;
}

int hook_main(char **argv)
{
	unsigned int number;

	if (sscanf(argv[2], RESOURCE_PREFIX "%u", &number) == 1)
		return strcmp(argv[1], "fence-peer") ? EXIT_SUCCESS : fence_peer(number);
	if (sscanf(argv[2], "minor-%u", &number) == 1 &&
	    faccessat(AT_FDCWD, volume_run_file(number, "id").path, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
		return EXIT_SUCCESS;
	argv[0] = (char *)previous_helper();
	execv(*argv, argv);
	return EXIT_SUCCESS; /* the kernel also ignores a helper that it cannot execute */
}
