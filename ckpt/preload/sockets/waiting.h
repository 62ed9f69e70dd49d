/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_WAITING_H
#define SSI_CKPT_PRELOAD_WAITING_H

#include "ckpt/error.h"

/* Call this while the restored processes are stopped. Returns 0, or -errno if they must not resume. */
int waiting_clients_connect(int images, char error[CKPT_ERROR_MAX]);

#endif
