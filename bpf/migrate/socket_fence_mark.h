/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_SOCKET_FENCE_MARK_H
#define SSI_SOCKET_FENCE_MARK_H

/* A fenced socket has this mark while it binds to a port that another node still owns, and while it connects. */
#define SOCKET_FENCE_MARK 0xC116

#endif
