// SPDX-License-Identifier: GPL-2.0
#include "drbd_state.h"

#include <errno.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

static enum drbd_disk disk_of(const char *word)
{
	static const char *const words[] = {
		[DRBD_ABSENT] = "DUnknown",	      [DRBD_DISKLESS] = "Diskless",
		[DRBD_INCONSISTENT] = "Inconsistent", [DRBD_OUTDATED] = "Outdated",
		[DRBD_CONSISTENT] = "Consistent",     [DRBD_UP_TO_DATE] = "UpToDate"};

	for (enum drbd_disk disk = DRBD_ABSENT; disk <= DRBD_UP_TO_DATE; disk++)
		if (!strcmp(word, words[disk]))
			return disk;
	return strcmp(word, "Failed") ? DRBD_INCONSISTENT : DRBD_DISKLESS;
}

/* The peer's role is known only after the handshake. An online verification changes no data. */
static enum drbd_link link_of(const char *word, const char *peer_role)
{
	if (!strcmp(word, "StandAlone"))
		return DRBD_STANDALONE;
	if (!strcmp(peer_role, "Unknown"))
		return DRBD_CONNECTING;
	return !strcmp(word, "Connected") || !strncmp(word, "Verify", 6) ? DRBD_CONNECTED : DRBD_SYNCING;
}

static struct drbd_state state_of(const char *text)
{
	char link[16], role[16], peer_role[16], disk[16], peer_disk[16], io;

	/* The protocol's letter, which precedes the flags, is a space without a connection. */
	if (sscanf(text, "%15s ro:%15[^/]/%15s ds:%15[^/]/%15s%*[ ABC]%c", link, role, peer_role, disk,
		   peer_disk, &io) != 6)
		return (struct drbd_state){.disk = DRBD_DISKLESS};
	return (struct drbd_state){.disk = disk_of(disk),
				   .peer_disk = disk_of(peer_disk),
				   .link = link_of(link, peer_role),
				   .primary = !strcmp(role, "Primary"),
				   .peer_primary = !strcmp(peer_role, "Primary"),
				   .held = io == 's',
				   .compares = !strncmp(link, "Verify", 6),
				   .paused = !strncmp(link, "PausedSync", 10)};
}

void drbd_state_parse(FILE *f, unsigned int first, unsigned int n, struct drbd_state *states)
{
	struct drbd_state *state = nullptr;
	char line[256], *rest;

	memset(states, 0, n * sizeof(*states));
	while (f && fgets(line, sizeof(line), f)) {
		const unsigned long index = strtoul(line, &rest, 10) - first;

		if (!strncmp(rest, ": cs:", 5)) {
			state = index < n ? &states[index] : nullptr;
			if (state)
				*state = state_of(rest + 5);
		} else if (state && (rest = strstr(line, " oos:"))) {
			state->unsynced_bytes = strtoull(rest + 5, nullptr, 10) << 10;
			state->flush_failed = strstr(line, " wo:d");
		}
	}
}

int drbd_state_read(unsigned int first, unsigned int n, struct drbd_state *states)
{
	_fclose_ FILE *f = fopen(DRBD_PROC, "re");

	if (!f && errno != ENOENT)
		return -errno;
	drbd_state_parse(f, first, n, states);
	return f && ferror(f) ? -EIO : 0;
}

bool drbd_is_mounted(unsigned int minor)
{
	char path[48];

	snprintf(path, sizeof(path), "/sys/fs/ext4/drbd%u", minor);
	return access(path, F_OK) == 0;
}
