/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_AIO_WAIT_H
#define SSI_CKPT_PRELOAD_AIO_WAIT_H

/* Call before CRIU opens a file. Returns false, with errno set, if the pre-dump must fail. */
bool aio_wait_idle_on_criu_open(const char *path);

#endif
