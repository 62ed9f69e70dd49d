// SPDX-License-Identifier: GPL-2.0
/* Lists the per-node daemons, such as the journal, to which a restore connects UNIX datagram sockets by their paths. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "ckpt/check/needs/parts.h"
#include "ckpt/proc/fds.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"

/* The target needs neither a socket of the application itself nor a daemon that has stopped here. */
static void add_service(void *list, const struct ckpt_process_fd *f)
{
	_close_ int fd =
		S_ISSOCK(f->st.st_mode) && !open_socket_is_plain(&f->socket) ? fds_dup_from_process(f) : -1;
	struct sockaddr_un peer = {0};
	socklen_t len = sizeof(peer) - 1;
	char key[1 + sizeof(peer.sun_path)];

	if (fd < 0 || sockopt_get(fd, SOL_SOCKET, SO_TYPE) != SOCK_DGRAM ||
	    getpeername(fd, (struct sockaddr *)&peer, &len) < 0 || peer.sun_family != AF_UNIX ||
	    *peer.sun_path != '/' || !node_names_at(&peer, len))
		return;
	snprintf(key, sizeof(key), "=%s", peer.sun_path);
	if (json_object_get(list, key) || !unix_path_taken(peer.sun_path))
		return;
	*key = '*';
	json_object_set_new(list, key, json_pack("{ss}", "kind", "service"));
}

void target_require_unix_services(json_t *list, const pid_t *pids)
{
	if (!image_root.file) /* the paths in an image's root are private */
		fds_for_each(pids, add_service, list);
}
