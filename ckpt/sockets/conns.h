/* SPDX-License-Identifier: GPL-2.0 */
/* Reads the file of exported TCP connections. See conns.c. */
#ifndef SSI_CKPT_CONNS_H
#define SSI_CKPT_CONNS_H

#include "ckpt/proc/fds.h"

/*
 * Lists the fds of the connections whose options ssi_core saved completely in the file. The set is empty if
 * there is no file. The caller frees set->names.
 */
void ckpt_conns_plain(const char *dir, struct fds_pid_fd_set *set);

#endif
