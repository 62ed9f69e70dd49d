/* SPDX-License-Identifier: GPL-2.0 */
/*
 * `ssi-run FASTPATH_PROBE_OPTION CRIU` tests whether the fast path for TCP connections works with this CRIU
 * executable; see ckpt/fastpath/probe.h. It exits with 0, or prints the reason and exits with 1.
 */
#ifndef SSI_FASTPATH_PROBE_H
#define SSI_FASTPATH_PROBE_H

#define FASTPATH_PROBE_OPTION "--test-fast-path"
#define HOOKS_PROBE_OPTION    "--test-hooks" /* also tests other hooks; see ckpt/preload/README.md */

constexpr int PROBE_LACKS_HOOKS = 3; /* the exit status if no migration can work with this CRIU */

#endif
