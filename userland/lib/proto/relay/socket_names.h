/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The files through which ssi-streams and netd make UNIX socket names known to the cluster. Either daemon can restart
 * without losing them. A node list has the format of "names" in ckpt/external/home_list.h, and an app list that of
 * ckpt/external/own_sockets.h. In both, false stands for a closed socket whose file still exists. A node list also has
 * abstract names, spelled as in an app list.
 */
#ifndef SSI_SOCKET_NAMES_H
#define SSI_SOCKET_NAMES_H

#include <errno.h>
#include <jansson.h>
#include <stdio.h>

#define SOCKET_NAMES_DIR "/run/netssi/sockets"
/*
 * ssi-streams writes the sockets of its node here, and netd passes them to the other nodes:
 *
 *   names   node list; present only while applications with this home are away or about to leave
 *   held    {PATH: APP} for the entries of `names` that belong to such an application
 *   edits   what this node's programs have done to these files (userland/streams/names/edits.h)
 *   apps    {APP: app list} for the applications that run here and have another home
 */
#define SOCKET_NAMES_PUBLISHED SOCKET_NAMES_DIR "/published"
#define SOCKET_NAMES_MAX       (900 << 10) /* it must fit into a message between nodes */
/*
 * netd writes {HOME: VIEW} here, for its own node and the homes of its applications, and then sends STREAMS_NAMES:
 *
 *   up            the home is a live node
 *   names, held   as that node has published them
 *   edits         likewise
 *   apps          {APP: {node, run, names: app list}} for the applications that are away from this home
 *   local         {APP: whether it is only arriving} for the applications of this home on this node
 *   ports         the localhost ports that this home's programs have on other nodes (netd/streams/home_ports.h)
 *   complete      no list is still awaited
 */
#define SOCKET_NAMES_VIEW SOCKET_NAMES_DIR "/view"

/* Replaces one of these files in one step. Returns 0 or -errno. */
static inline int socket_names_write(const char *path, const json_t *content)
{
	char next[sizeof(SOCKET_NAMES_PUBLISHED ".new")];

	snprintf(next, sizeof(next), "%s.new", path);
	return json_dump_file(content, next, JSON_COMPACT) < 0 ? -ENOSPC
	       : rename(next, path) < 0			       ? -errno
							       : 0;
}

#endif
