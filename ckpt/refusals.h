/* SPDX-License-Identifier: GPL-2.0 */
/* What stands against a move, and what the target must have, looked up while the processes run. Pids are of this node and end with 0. */
#ifndef SSI_CKPT_REFUSALS_H
#define SSI_CKPT_REFUSALS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* The remedy where the other end of something is outside, and need not be. */
#define CHECK_TOGETHER "start both ends as one application (ssi-run sh -c '...')"
#define CHECK_FOLLOW   "set streams = follow in netd.conf of all nodes: then it goes along; or " CHECK_TOGETHER

/*
 * An array of {"reason","fd","path","pid","remedy"}, empty when nothing stands against it; the caller frees. pipes: inodes of the three that
 * may lead outside. data: directories that go along. root: the first process that goes. ipc_host: their IPC namespace is the node's.
 * parted: an array for what does not stand against it when ssi-streams is on both nodes; NULL: it is not.
 */
json_t *ckpt_check(const pid_t *pids, const uint64_t pipes[3], char *const *data, pid_t root, bool ipc_host,
		   json_t *parted);
/* The first of such an array as a line. Returns its remedy, which is good as long as the array. */
const char *ckpt_refusal(json_t *list, char *out, size_t size);
/* What stands against nothing, but is otherwise after a move: an array like that, of the first fd of each kind. */
json_t *ckpt_notes(const pid_t *pids);
/*
 * What must be there on a target, but for what lies in `data`, which travels. The caller frees.
 *	PATH: {"size": of a directory -1, "grows": it is written, "owner": [uid, gid], but of root's logs,
 *		"own": that is who has it open, "inode", "written": when (ns),
 *		"log": when it may be made there: [mode, uid, gid] of a log,
 *		of a lock or PID file, or a directory of such, with what is in it and whose the directory is that has it,
 *		"locks": that are held on it, see lib/file_lock.h,
 *		"made": it goes along: {"above": whose the directory is, "numbered": it has its process' number for a name}}
 *	|PATH: {"grows", "owner", "own", "made"}	a named pipe
 *	=PATH: {"uid"}			a UNIX socket, and whose that is
 *	=@THEX: {"name"}		one with an abstract name: its type, the bytes of the name, and how that is shown
 *	ADDRESS: {}			an IP address that a socket has
 *	:ADDRESS:PORT: {"taker"}	who takes datagrams there, on the loopback of this node
 *	%NAME: {"name", "networks"}	an interface on which it is in a multicast group, see lib/interface.h
 *	~NAME: {"uid"}			a user, who must have the same number
 */
json_t *ckpt_files(const pid_t *pids, char *const *data);

/*
 * What is looked up again when the processes stand still. peers: the refusals of ckpt_check() that are about programs outside, with which
 * they are connected and which cannot follow; the caller frees. follow: NULL, or an array for what can, as loopback_part() takes it. mounts: has the program mounted something since ckpt_check()? That would
 * stay behind: -errno with a line.
 */
json_t *ckpt_peers(const pid_t *pids, json_t *follow);
int ckpt_mounts_still(const pid_t *pids, char error[CKPT_ERROR_MAX]);

#endif
