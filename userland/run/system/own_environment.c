// SPDX-License-Identifier: GPL-2.0
/* See own_environment.h. */
#include "userland/run/system/own_environment.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

/* The loader, glibc and the constructor of libcrypto read these. */
#define READ_AT_LOAD "@(LD_*|GLIBC_TUNABLES|MALLOC_*|OPENSSL_*)=*"
#define HIDDEN	     "SSI_HIDDEN_" /* precedes such a variable during the second load */

static bool is_read_at_load(const char *variable)
{
	return !fnmatch(READ_AT_LOAD, variable, FNM_EXTMATCH);
}

static bool is_hidden(const char *variable)
{
	return !strncmp(variable, HIDDEN, strlen(HIDDEN)) && is_read_at_load(variable + strlen(HIDDEN));
}

void own_environment_reload(char **argv)
{
	char self[PATH_MAX] = "";
	bool must_reload = false;

	for (char **variable = environ; *variable; variable++)
		if (is_read_at_load(*variable)) {
			*variable = must_format(HIDDEN "%s", *variable);
			must_reload = true;
		}
	/* The process gets its name from the path. */
	if (must_reload && readlink("/proc/self/exe", self, sizeof(self) - 1) > 0)
		execv(self, argv);
	for (char **variable = environ; *variable; variable++)
		if (is_hidden(*variable))
			*variable += strlen(HIDDEN);
}

void own_environment_set(void)
{
	/* These are addressed to ssi-run itself. clearenv() does not free their strings. */
	static const char *const kept[] = {"INVOCATION_ID", "NOTIFY_SOCKET", "NETSSI_SOCKET",
					   "NETSSI_LIBBPF"};
	const char *values[ARRAY_SIZE(kept)];

	for (size_t i = 0; i < ARRAY_SIZE(kept); i++)
		values[i] = getenv(kept[i]);
	clearenv();
	for (size_t i = 0; i < ARRAY_SIZE(kept); i++)
		if (values[i])
			setenv(kept[i], values[i], 1);
	setenv("PATH", STANDARD_PATH, 1);
	tzset();
}
