/* SPDX-License-Identifier: GPL-2.0 */
/* The files that are not a server's data: logs, temporary files, configuration and installed programs. */
#ifndef SSI_NOT_DATA_H
#define SSI_NOT_DATA_H

#define NOT_DATA_DIRS                                                                                      \
	"/run", "/tmp", "/var/tmp", "/var/cache", "/var/log", "/etc", "/usr/bin", "/usr/sbin", "/usr/lib", \
		"/usr/share"
/* A pattern for fnmatch() with FNM_EXTMATCH. */
#define NOT_DATA_NAMES "*@(.log|_log|.log.[0-9]*|.err|.out|.pid|.lock)"

#endif
