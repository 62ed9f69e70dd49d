/* SPDX-License-Identifier: GPL-2.0 */
/* The record that aio_requests.bpf.c writes for each process that has called io_setup(), and for exiting threads. */
#ifndef SSI_BPF_AIO_REQUESTS_H
#define SSI_BPF_AIO_REQUESTS_H

#include <linux/types.h>

struct aio_counts {
	__u64 in_flight; /* may be too high while requests complete, but is never 0 by mistake */
	__u64 polling;	 /* the contexts with an IOCB_CMD_POLL, which may never complete */
};

#endif
