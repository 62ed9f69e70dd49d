// SPDX-License-Identifier: GPL-2.0
/*
 * Check the requirements of the replicated log. O_TMPFILE is tested in the log's own directory, because
 * support depends on the file system and its version.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "log_disk.h"
#include "userland/lib/util/cleanup.h"

#define LOG_DIR	    "/var/lib/netssi"
#define AIO_NEEDED  16 /* netd's AIO contexts, plus a margin for other programs */
#define PROC_AIO(x) "/proc/sys/fs/aio-" x

static void check_tmpfile(struct log_disk *d)
{
	_close_ int fd = open(LOG_DIR, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
	int err = fd < 0 ? errno : 0;

	d->files = !err || err == EACCES || err == ENOENT; /* no permission to test, or not created yet */
	snprintf(d->files_text, sizeof(d->files_text), "%s",
		 !err		 ? "the replicated log can be compacted in " LOG_DIR
		 : err == EACCES ? "run this as root to check " LOG_DIR
		 : err == ENOENT ? "there is no " LOG_DIR " yet"
				 : "the replicated log cannot be compacted in " LOG_DIR);
	if (!d->files && err != EOPNOTSUPP && err != EISDIR)
		snprintf(d->files_text, sizeof(d->files_text), LOG_DIR ": %s", strerror(err));
	d->files_remedy = "make " LOG_DIR
			  " writable on a local disk (ext4, XFS, btrfs): rewriting the log needs O_TMPFILE, "
			  "which NFS does not support";
}

static bool read_number(const char *path, unsigned long *out)
{
	FILE *f = fopen(path, "re");
	bool ok = f && fscanf(f, "%lu", out) == 1;

	if (f)
		fclose(f);
	return ok;
}

static void check_aio(struct log_disk *d)
{
	unsigned long used = 0, max = 0;
	bool known = read_number(PROC_AIO("nr"), &used) && read_number(PROC_AIO("max-nr"), &max);

	d->requests = !known || used + AIO_NEEDED <= max;
	snprintf(d->requests_text, sizeof(d->requests_text), "%lu of %lu AIO requests are in use", used, max);
	d->requests_remedy =
		"raise fs.aio-max-nr (`sysctl -w fs.aio-max-nr=1048576`, and in /etc/sysctl.d); netd "
		"cannot write its log when none are left";
}

void log_disk_probe(struct log_disk *d)
{
	check_tmpfile(d);
	check_aio(d);
}
