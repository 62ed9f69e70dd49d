// SPDX-License-Identifier: GPL-2.0
/* Sets and restores accept_local and route_localnet on lo; see lo_settings.h. */
#include "lo_settings.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/relay/streams.h"

#define SAVED_FILE STREAMS_SOCKET ".lo" /* saved values, one character per sysctl */
#define N	   2

static const char *const names[N] = {"accept_local", "route_localnet"};

int lo_settings_set(const char *family, const char *interface, const char *name, char value)
{
	char path[128], was;
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "/proc/sys/net/%s/conf/%s/%s", family, interface, name);
	fd = open(path, O_RDWR | O_CLOEXEC);
	return fd < 0 || pread(fd, &was, 1, 0) != 1 || pwrite(fd, &value, 1, 0) != 1 ? -errno : was;
}

/* Saves the original values, unless an earlier process saved them and has not restored them. */
static int save_originals(const char was[N])
{
	_close_ int fd = open(SAVED_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (fd < 0)
		return errno == EEXIST ? 0 : -errno;
	return write(fd, was, N) == N ? 0 : -EIO;
}

int lo_settings_open(void)
{
	char was[N];

	for (int i = 0; i < N; i++) {
		int r = lo_settings_set("ipv4", "lo", names[i], '1');

		if (r < 0)
			return r;
		was[i] = (char)r;
	}
	return save_originals(was);
}

bool lo_settings_changed(void)
{
	return access(SAVED_FILE, F_OK) == 0;
}

void lo_settings_restore(void)
{
	_close_ int fd = open(SAVED_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	char was[N];

	if (fd < 0 || read(fd, was, N) != N)
		return;
	for (int i = 0; i < N; i++)
		lo_settings_set("ipv4", "lo", names[i], was[i]);
	unlink(SAVED_FILE);
}
