/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_FASTPATH_PROBE_H
#define SSI_CKPT_FASTPATH_PROBE_H

#include "ckpt/error.h"

/*
 * Dumps and restores a small server by the fast path, in private namespaces. The preloaded hooks depend on
 * the order of CRIU's calls, which a new version may change. Returns 0, or -errno with a message in `error`.
 * The error is -ELIBACC if a hook has not run that every migration needs.
 * The program is executed again with `option`, which must lead back to this call. The caller is
 * left in new mount and PID namespaces, so it should exit.
 */
int fastpath_self_test_dump_restore(const char *option, const char *criu, const char *preload,
				    char error[CKPT_ERROR_MAX]);

#endif
