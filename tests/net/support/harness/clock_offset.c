// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into netd for `cluster clock`, because namespaces share the machine's wall clock. The target of a
 * symbolic link gives the offset in seconds. File times and netd's children keep the machine's clock.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

__attribute__((constructor)) static void spare_children(void)
{
	unsetenv("LD_PRELOAD");
}

int clock_gettime(clockid_t id, struct timespec *now)
{
	const int saved = errno;
	char offset[24] = "";

	if (syscall(SYS_clock_gettime, id, now) < 0)
		return -1;
	if (id == CLOCK_REALTIME && readlink("/etc/clock-offset", offset, sizeof(offset) - 1) > 0)
		now->tv_sec += strtol(offset, NULL, 10);
	errno = saved;
	return 0;
}

time_t time(time_t *out)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	if (out)
		*out = now.tv_sec;
	return now.tv_sec;
}
