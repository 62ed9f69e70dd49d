// SPDX-License-Identifier: GPL-2.0
/*
 * UNIX socket paths of per-node services. The corresponding ports are listed in bpf/loopback/loopback_call.h.
 */
#include "userland/lib/proto/relay/local_services.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"

/* An entry that ends in '/' matches everything below that directory. */
static const char *const names[] = {
	"/dev/",		       /* syslog; /dev/shm is private to each application */
	"/run/systemd/",	       /* journal, resolver and systemd itself */
	"/run/dbus/",	 "/run/user/", /* user sessions: D-Bus, systemd, display server */
	"/run/udev/",	 "/run/nscd/",	 "/run/nslcd/", "/var/lib/sss/", "/run/avahi-daemon/",
	"/run/chrony/",	 "/run/netssi/",
};

bool node_names_has(const char *path)
{
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		size_t len = strlen(names[i]);

		if (names[i][len - 1] == '/' ? !strncmp(path, names[i], len) : !strcmp(path, names[i]))
			return true;
	}
	return false;
}

static char *on_target;

void node_names_set(const char *list)
{
	free(on_target);
	on_target = list && *list ? strdup(list) : nullptr;
}

bool node_names_at(const struct sockaddr_un *at, size_t len)
{
	const size_t begins = offsetof(struct sockaddr_un, sun_path);
	char path[sizeof(at->sun_path) + 1] = "", line[sizeof(path) + 2];
	const char *name;

	if (len <= begins || len > sizeof(*at))
		return false;
	memcpy(path, at->sun_path, len - begins);
	*path = *path ?: '@';
	name = without_var(path);
	snprintf(line, sizeof(line), "\n%s\n", name);
	return node_names_has(name) || (on_target && strstr(on_target, line));
}

size_t node_names_follow_rename(struct sockaddr_un *at, size_t len)
{
	const size_t begins = offsetof(struct sockaddr_un, sun_path);
	char path[sizeof(at->sun_path) + 1] = "", lines[sizeof(path) + 3];
	const char *found;

	if (!on_target || len <= begins || len > sizeof(*at))
		return len;
	memcpy(path, at->sun_path, len - begins);
	snprintf(lines, sizeof(lines), "\n%s\n\t", without_var(path));
	if (!(found = strstr(on_target, lines)))
		return len;
	found += strlen(lines);
	snprintf(at->sun_path, sizeof(at->sun_path), "%.*s", (int)strcspn(found, "\n"), found);
	return begins + strlen(at->sun_path) + 1;
}
