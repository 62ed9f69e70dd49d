// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/placeholder.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/fanotify.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/unit/cause.h"

constexpr int POLL_MS = 200;

static int open_placeholder(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fgetxattr(fd, DATA_PLACEHOLDER, nullptr, 0) < 0 ? -1 : take_fd(fd);
}

static void guard(int group, const char *dir)
{
	struct fanotify_event_metadata event;

	while (getxattr(dir, DATA_PLACEHOLDER, nullptr, 0) >= 0) {
		struct fanotify_response response;

		if (poll(&(struct pollfd){group, POLLIN}, 1, POLL_MS) <= 0 ||
		    read(group, &event, sizeof(event)) != sizeof(event))
			continue;
		response = (struct fanotify_response){
			event.fd, cause_is_package_script(event.pid) ? FAN_ALLOW : FAN_DENY};
		write(group, &response, sizeof(response));
		close(event.fd);
	}
}

/* The mark is on the inode, so it is in effect before the directory appears. */
void placeholder_show(const char *dir)
{
	_free_ char *hidden = must_format("%s" DATA_HIDDEN, dir);
	_close_ int fd = open_placeholder(hidden),
		    group = fanotify_init(FAN_CLASS_CONTENT | FAN_NONBLOCK, O_RDONLY);
	bool is_marked;

	if (fd < 0)
		fd = open_placeholder(dir);
	is_marked = fanotify_mark(group, FAN_MARK_ADD, FAN_ACCESS_PERM | FAN_ONDIR, fd, nullptr) == 0;
	data_place_show_placeholder(dir, true);
	if (!is_marked || !child_fork_detached())
		return;
	setsid();
	dup2(group, STDIN_FILENO);
	close_range(STDOUT_FILENO, ~0U, 0); /* apt waits for the end of dpkg's output */
	guard(STDIN_FILENO, dir);
	_exit(0);
}
