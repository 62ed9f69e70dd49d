/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lazy restore: processes resume before their memory is in place. CRIU skips the pages that the images mark
 * as lazy and registers their ranges with one userfaultfd per process. A thread that touches such a page
 * blocks until the server has copied it from the images, which are all local. Untouched pages are copied in
 * the background.
 *
 * When the last reference to a userfaultfd is closed, the kernel fills missing pages with zeros. Two
 * processes therefore hold the fds, and both outlive the application.
 */
#ifndef SSI_CKPT_LAZY_H
#define SSI_CKPT_LAZY_H

#include <stdbool.h>
#include <stdint.h>

#define CKPT_LAZY_MIN_BYTES (32ULL << 20) /* bytes; below this, a lazy restore costs more than it saves */

/* Returns true if the kernel has the required userfaultfd features. */
bool ckpt_lazy_works(void);

/*
 * Process the pre-copy iteration in `dir` so that the freeze does not grow with the number of iterations. The
 * source calls ckpt_lazy_round_sent() after sending it, to flatten the pagemap so that earlier iterations are
 * no longer needed. The target calls ckpt_lazy_round_received() to record where each page is stored. Both
 * return 0 or -errno; a failure only makes the migration slower.
 */
int ckpt_lazy_round_sent(const char *dir);
int ckpt_lazy_round_received(const char *dir);

/*
 * Marks the pages to load lazily in the complete images in `dir`. Call it before the restore. Returns 0 or
 * -errno.
 */
int ckpt_lazy_mark(const char *dir);
#define CKPT_LAZY_RUNS ".lazy" /* page runs for the server, lazy or not; see pagemap_load() */

/* Returns the listening socket on which CRIU expects the server for the images in `dir`, or -errno. */
int ckpt_lazy_listen(const char *dir);

/*
 * Serves one restore until all memory is in place or no process needs it any more. Copied pages are freed
 * from the images immediately.
 *
 * A child that shares our fd table does the work. The child also calls `done` with 0 or -errno, because
 * this process may have been killed by then. `dir` must not be removed before that call. `supervisor` is a
 * socket whose peer closes when the application exits.
 *
 * Returns 0, or -errno if the child was killed. In that case the application blocks on its missing pages,
 * and this process must stay alive until the application has exited.
 */
typedef void ckpt_lazy_done_fn(void *arg, int err);
int ckpt_lazy_serve(int listener, int supervisor, const char *dir, ckpt_lazy_done_fn *done, void *arg);

#endif
