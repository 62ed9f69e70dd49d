// SPDX-License-Identifier: GPL-2.0
/* Warnings about behaviour that changes after a migration and may matter to the program. */
#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "ckpt/proc/fds.h"
#include "ckpt/refusals.h"
#include "userland/lib/util/cleanup.h"

/* An accepted connection has its listener's name. */
static bool was_accepted(int fd)
{
	struct sockaddr_un a = {.sun_family = AF_UNSPEC};
	socklen_t len = sizeof(a), of_peer = sizeof(a);

	if (getsockname(fd, (struct sockaddr *)&a, &len) < 0 || a.sun_family != AF_UNIX ||
	    len <= sizeof(a.sun_family))
		return false;
	return getpeername(fd, (struct sockaddr *)&a, &of_peer) == 0;
}

static void note_peercred(void *arg, const struct ckpt_fd *f)
{
	_close_ int fd = -1;
	json_t *notes = arg;

	if (json_array_size(notes) || !S_ISSOCK(f->st.st_mode) || open_socket_is_plain(&f->socket))
		return;
	fd = fds_get(f);
	if (fd < 0 || !was_accepted(fd))
		return;
	json_array_append_new(
		notes,
		json_pack("{ss si si ss ss}", "reason",
			  "after migration, SO_PEERCRED on UNIX connections reports a different PID and user "
			  "root",
			  "pid", f->pid, "fd", f->fd, "path", "", "remedy",
			  "make the server query SO_PEERCRED only once, when it accepts a connection"));
}

json_t *ckpt_notes(const pid_t *pids)
{
	json_t *notes = json_array();

	fds_each(pids, note_peercred, notes);
	return notes;
}
