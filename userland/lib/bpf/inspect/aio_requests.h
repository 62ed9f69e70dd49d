/* SPDX-License-Identifier: GPL-2.0 */
/* Loads the BPF iterator that counts Linux AIO requests. See ckpt/task/aio.h. */
#ifndef SSI_AIO_REQUESTS_H
#define SSI_AIO_REQUESTS_H

/* Returns the ID of the program, which stays loaded, or 0. */
unsigned int aio_requests_load(void);

#endif
