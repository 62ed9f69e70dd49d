/* SPDX-License-Identifier: GPL-2.0 */
/* Integer socket options. */
#ifndef SSI_CKPT_SOCKOPT_H
#define SSI_CKPT_SOCKOPT_H

#include <sys/socket.h>

#ifndef SO_PASSPIDFD
#define SO_PASSPIDFD 76
#endif
#ifndef SCM_PIDFD
#define SCM_PIDFD 4
#endif

/* Returns -1 if the socket lacks the option. */
static inline int sockopt_get(int fd, int level, int name)
{
	int value = -1;
	socklen_t len = sizeof(value);

	return getsockopt(fd, level, name, &value, &len) < 0 ? -1 : value;
}

static inline bool sockopt_set(int fd, int level, int name, int value)
{
	return setsockopt(fd, level, name, &value, sizeof(value)) == 0;
}

#endif
