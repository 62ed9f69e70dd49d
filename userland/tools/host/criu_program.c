// SPDX-License-Identifier: GPL-2.0
/*
 * Find the CRIU that netd runs and check that it supports this kernel. `criu check` does not detect the
 * incompatibility with TCP sockets.
 */
#include "criu_program.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/util/system/conf_value.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/installed.h"

static void close_pipe(FILE **f)
{
	if (*f)
		pclose(*f);
}

static void ask_version(struct criu_program *criu)
{
	_cleanup_(close_pipe) FILE *f = nullptr;

	setenv("NETSSI_CRIU", criu->path, 1);
	f = popen("exec \"$NETSSI_CRIU\" --no-default-config --version 2>/dev/null", "re");
	if (!f || fscanf(f, "Version: %31s", criu->version) != 1)
		criu->version[0] = '\0';
}

static bool is_before(const char *version, unsigned int major, unsigned int minor)
{
	unsigned int a = 0, b = 0;

	return sscanf(version, "%u.%u", &a, &b) == 2 && (a < major || (a == major && b < minor));
}

/* Since Linux 6.16, only UNIX sockets support SO_PASSCRED, which breaks CRIU before 4.2. */
static bool tcp_lacks_passcred(void)
{
	_close_ int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int value;

	return fd >= 0 && getsockopt(fd, SOL_SOCKET, SO_PASSCRED, &value, &(socklen_t){sizeof(value)}) < 0;
}

void criu_program_probe(struct criu_program *criu)
{
	snprintf(criu->path, sizeof(criu->path), "%s", installed_tool("criu"));
	conf_value("criu", criu->path, sizeof(criu->path));
	ask_version(criu);
	criu->too_old = tcp_lacks_passcred() && is_before(criu->version, 4, 2);
	criu->untested = criu_version_is_untested(criu->version);
}
