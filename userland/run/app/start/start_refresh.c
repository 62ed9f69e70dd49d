// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/start/start_refresh.h"

#include <errno.h>
#include <signal.h>
#include <sys/pidfd.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"

int (*start_refresh)(struct run_opts *o);

int start_refresh_answer(int their_fd)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	_close_ int process = pidfd_open(app_ns_host_pid(pids, lifecycle_main_pid()), 0);
	_close_ int fd = pidfd_getfd(process, their_fd, 0);
	const char *text;
	struct stat st;
	size_t len;
	int err;

	/* Any process of the application can send the request, but only ssi-init has an unnamed file of root. */
	if (!start_refresh || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || st.st_uid || st.st_nlink ||
	    st.st_size)
		return -EPROTO;
	err = start_refresh(&run.opts);
	if (err)
		return err;
	text = start_record_text(&len);
	if (write(fd, text, len) != (ssize_t)len)
		return -ENOSPC;
	return pidfd_send_signal(process, INIT_RECORD_READY, nullptr, 0) < 0 ? -errno : 0;
}
