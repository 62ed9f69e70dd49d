// SPDX-License-Identifier: GPL-2.0
#include "tested_kernel.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/conf_value.h"

constexpr int RELEASE_MAX = 80;

bool kernel_release_is_untested(const char *release)
{
	unsigned int major, minor;
	char series[16];

	if (sscanf(release, "%4u.%4u", &major, &minor) != 2)
		return true;
	snprintf(series, sizeof(series), "%hu.%hu", (unsigned short)major, (unsigned short)minor);
	return strverscmp(series, KERNEL_NEWEST_TESTED) > 0;
}

/* The result of uname() depends on the caller's personality. */
static bool read_release(char release[RELEASE_MAX])
{
	_fclose_ FILE *f = fopen("/proc/sys/kernel/osrelease", "re");

	return f && fgets(release, RELEASE_MAX, f);
}

bool kernel_is_untested(void)
{
	char release[RELEASE_MAX];

	return !read_release(release) || kernel_release_is_untested(release);
}

bool kernel_permits_tcp_internals(void)
{
	char consent[8] = "";

	if (!kernel_is_untested())
		return true;
	conf_value("untested_kernel", consent, sizeof(consent));
	return !strcasecmp(consent, "yes");
}
