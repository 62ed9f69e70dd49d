// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/unix/peer_identity.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"

#define NOBODY	  65534
#define UNCHANGED (-1L)

const struct unix_peer_credentials peer_nobody = {.uid = NOBODY, .gid = NOBODY};

struct unix_peer_credentials *peercred_read_from_socket(int sock)
{
	socklen_t len = sizeof(struct ucred), groups = 0;
	struct ucred peer = {.uid = (uid_t)-1};
	struct unix_peer_credentials *id;
	struct stat st = {0};

	getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	getsockopt(sock, SOL_SOCKET, SO_PEERGROUPS, nullptr, &groups); /* stores the size that is needed */
	fstat(sock, &st);
	id = malloc(sizeof(*id) + groups);
	if (!id)
		return nullptr;
	*id = peer.uid == (uid_t)-1
		      ? peer_nobody
		      : (struct unix_peer_credentials){.pid = peer.pid, .uid = peer.uid, .gid = peer.gid};
	id->inode = (uint32_t)st.st_ino;
	if (groups && getsockopt(sock, SOL_SOCKET, SO_PEERGROUPS, id->groups, &groups) == 0)
		id->n_groups = groups / sizeof(*id->groups);
	return id;
}

/* An ID of -1 would leave root's ID in effect. */
const struct unix_peer_credentials *peercred_parse(const void *data, size_t size)
{
	const struct unix_peer_credentials *id = data;

	if (size < sizeof(*id) || id->n_groups > NGROUPS_MAX || size < peercred_record_size(id))
		return nullptr;
	return id->pid < 0 || id->uid == (uid_t)-1 || id->gid == (gid_t)-1 ? nullptr : id;
}

struct unix_peer_credentials *peercred_copy(const void *data, size_t size)
{
	struct unix_peer_credentials *id = malloc(size + 1);

	if (id && peercred_parse(memcpy(id, data, size), size))
		return id;
	free(id);
	return nullptr;
}

bool peercred_equals(const struct unix_peer_credentials *a, const struct unix_peer_credentials *b)
{
	return a->pid == b->pid && a->uid == b->uid && a->gid == b->gid && a->n_groups == b->n_groups &&
	       memcmp(a->groups, b->groups, a->n_groups * sizeof(*a->groups)) == 0;
}

/* The kernel keeps groups sorted. */
static bool lists_groups(const char *text, const struct unix_peer_credentials *id)
{
	char *end;

	for (uint32_t i = 0; i < id->n_groups; i++, text = end)
		if (strtoul(text, &end, 10) != id->groups[i] || end == text)
			return false;
	return !strpbrk(text, "0123456789");
}

bool peercred_is_of_process(const struct unix_peer_credentials *id, int32_t pid)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	uint32_t uid = (uint32_t)-1, gid = (uint32_t)-1;

	while (procfs_next_line(&status)) {
		sscanf(status.line, "Uid: %*u %u", &uid);
		sscanf(status.line, "Gid: %*u %u", &gid);
		if (strncmp(status.line, "Groups:", 7) == 0)
			return uid == id->uid && gid == id->gid && lists_groups(status.line + 7, id);
	}
	return false;
}

/* Unlike libc's wrappers, the plain system calls affect only the calling thread. */
static int set_ids(uid_t uid, gid_t gid, const gid_t *groups, size_t n)
{
	if (syscall(SYS_setresuid, UNCHANGED, 0L, UNCHANGED) < 0 || syscall(SYS_setgroups, n, groups) < 0 ||
	    syscall(SYS_setresgid, UNCHANGED, (long)gid, UNCHANGED) < 0 ||
	    syscall(SYS_setresuid, UNCHANGED, (long)uid, UNCHANGED) < 0)
		return -errno;
	setfsuid(0);
	return 0;
}

int peercred_run_with_credentials(const struct unix_peer_credentials *id, int (*fn)(void *arg), void *arg)
{
	int n = getgroups(0, nullptr), result;
	gid_t gid = getegid(), groups[n + 1];

	n = getgroups(n, groups);
	if (n < 0)
		return -errno;
	result = set_ids(id->uid, id->gid, id->groups, id->n_groups) ?: fn(arg);
	return set_ids(0, gid, groups, (size_t)n) ?: result;
}
