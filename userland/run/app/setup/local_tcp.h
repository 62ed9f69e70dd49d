/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Enables the TCP stack bypass between the application and others on the same node, if --local-tcp requests
 * it, the dynstream module is loaded and the kernel is tested; see ssi/dynstream.h and tested_kernel.h. On any
 * failure the application uses normal TCP.
 */
#ifndef SSI_RUN_LOCAL_TCP_H
#define SSI_RUN_LOCAL_TCP_H

/* Call before the application starts, is restored, or resumes after a dump. */
void local_tcp_begin(void);
/* Call before a dump. On return, all connections use normal TCP and no data bypasses the stack. */
void local_tcp_end(void);

#endif
