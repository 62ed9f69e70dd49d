// SPDX-License-Identifier: GPL-2.0
/* Preloaded into CRIU to save and restore the peer credentials of UNIX sockets. See ckpt/sockets/unix/peer_plan.h. */
#include "ckpt/preload/sockets/peers.h"

#include <errno.h>
#include <search.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "ckpt/events/preload.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/listeners.h"
#include "ckpt/preload/tasks/tracee.h"
#include "ckpt/sockets/unix/peer_plan.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/image/call_filter.h"

static bool is_unix(int sock)
{
	return sockopt_get(sock, SOL_SOCKET, SO_DOMAIN) == AF_UNIX;
}

/* ---- dump ---- */

static struct peer_name name_of(const struct sockaddr_un *at, socklen_t len)
{
	struct peer_name name = {.abstract_len = *at->sun_path ? 0 : (uint8_t)(len - sizeof(at->sun_family))};

	memcpy(name.path, at->sun_path, sizeof(at->sun_path));
	return name;
}

static void save_names(int sock, uint32_t inode, const struct sockaddr_un *peer, socklen_t peer_len)
{
	struct sockaddr_un own = {};
	socklen_t len = sizeof(own);
	struct peer_names names;

	if (getsockname(sock, (struct sockaddr *)&own, &len) < 0 ||
	    (len == sizeof(own.sun_family) && peer_len == len) ||
	    sockopt_get(sock, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM)
		return;
	names = (struct peer_names){inode, {name_of(&own, len), name_of(peer, peer_len)}};
	tracee_append_image_record_if_dumping(PEER_NAMES_FILE, &names, sizeof(names));
}

void peercred_save_for_socket(int sock)
{
	_free_ struct unix_peer_credentials *id = nullptr;
	struct sockaddr_un peer = {};
	socklen_t len = sizeof(peer);

	if (!getenv(EVENTS_SAVE_ENV) || !is_unix(sock))
		return;
	if (getpeername(sock, (struct sockaddr *)&peer, &len) == 0 ||
	    sockopt_get(sock, SOL_SOCKET, SO_ACCEPTCONN) > 0)
		id = peercred_read_from_socket(sock);
	if (!id)
		return;
	id->pid = nested_pid_inner(id->pid);
	tracee_append_image_record_if_dumping(PEERS_FILE, id, peercred_record_size(id));
	if (sockopt_get(sock, SOL_SOCKET, SO_ACCEPTCONN) <= 0)
		save_names(sock, id->inode, &peer, len);
}

/* ---- restore ---- */

static struct peercred_restore_plan plan;
static pid_t restoring;	  /* the process that has called peercred_recreate_conns_for_own_pid() */
static void *stay_active; /* tree of the inodes whose shutdown() is skipped */

int peercred_recreate_conns_for_own_pid(int images)
{
	if (!getenv(EVENTS_LOAD_ENV) || restoring == getpid())
		return 0;
	restoring = getpid();
	return peercred_plan_mmap(&plan, images) ?: peercred_plan_run_jobs_for_pid(&plan, 0, restoring, true) ?: peercred_plan_run_jobs_for_pid(&plan, 1, restoring, true);
}

static const struct peercred_restore_job *job_of(int mark)
{
	return mark & PEER_MARK_BIT && (size_t)PEER_MARK_JOB(mark) < plan.n ? &plan.job[PEER_MARK_JOB(mark)]
									    : nullptr;
}

static int result_of(int err)
{
	if (err)
		errno = -err;
	return err ? -1 : 0;
}

static void *inode_of(int sock)
{
	struct stat st = {0};

	fstat(sock, &st);
	return (void *)(uintptr_t)st.st_ino;
}

static int take_connection(const struct peercred_restore_job *job, int end, int fds[2])
{
	int ends[2], err = peercred_job_take_socket_pair(job, ends);

	if (err)
		return err;
	hook_record(HOOK_SOCKETPAIR);
	fds[0] = ends[end];
	fds[1] = ends[!end];
	return job->kind != PEER_CLOSED_PAIR || tsearch(inode_of(fds[0]), &stay_active, compare_addresses)
		       ? 0
		       : -ENOMEM;
}

static int make_datagram_pair(void *fds)
{
	return syscall(SYS_socketpair, AF_UNIX, SOCK_DGRAM, 0, fds) < 0 ? -errno : 0;
}

/* CRIU also creates each unconnected datagram socket as a pair, which would report root as its peer. */
EXPORTED int socketpair(int domain, int type, int protocol, int fds[2])
{
	const struct peercred_restore_job *job = job_of(type);

	if (job)
		return result_of(take_connection(job, PEER_MARK_END(type), fds));
	if (domain == AF_UNIX && type == SOCK_DGRAM && restoring == getpid())
		return result_of(peercred_run_with_credentials(&peer_nobody, make_datagram_pair, fds));
	return (int)syscall(SYS_socketpair, domain, type, protocol, fds);
}

static int listen_as(const struct peercred_restore_job *job, int sock)
{
	hook_record(HOOK_LISTEN);
	return listener_start_as_creator(&plan, job, sock);
}

int peercred_restore_on_listener(int sock, unsigned int inode)
{
	for (size_t i = 0; i < plan.n; i++)
		if (plan.job[i].kind == PEER_LISTENER && plan.job[i].inode == inode)
			return listen_as(&plan.job[i], sock);
	return 0;
}

EXPORTED int listen(int sock, int backlog)
{
	const struct peercred_restore_job *job = job_of(backlog);

	if (!job || !is_unix(sock))
		return listen_unasked(sock, backlog);
	return result_of(listen_as(job, sock));
}

EXPORTED int shutdown(int sock, int how)
{
	if (!stay_active || !tfind(inode_of(sock), &stay_active, compare_addresses))
		return (int)syscall(SYS_shutdown, sock, how);
	hook_record(HOOK_SHUTDOWN);
	return 0;
}
