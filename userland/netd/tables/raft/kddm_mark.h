/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The mark file, DIR/mark, records what this node has promised to other nodes: the highest acknowledged log
 * index, its term and its vote. libraft treats the damaged end of a log as a torn write, and starts from
 * scratch if a file is missing. A voter that returned in that state could undo committed entries, so the
 * log is compared with the mark when it is opened.
 *
 * The term and vote are on disk before they are sent. The index is written before each acknowledgement but
 * synced later: it is exact if netd is killed, and at most KDDM_MARK_SYNC_MS old after a power failure. A
 * loss within that window cannot be distinguished from a torn write.
 *
 * Two checksummed slots in separate disk sectors are written alternately, so one is always intact.
 * Single-threaded; the delayed sync runs in the libuv thread pool.
 */
#ifndef SSI_KDDM_MARK_H
#define SSI_KDDM_MARK_H

#include <stdint.h>
#include <uv.h>

#define KDDM_MARK_SYNC_MS 100

struct kddm_mark;

/*
 * Returns 0, -ENODATA if the mark is missing or unreadable, or another negative errno. With `fresh`,
 * creates an empty mark if there is none.
 */
int kddm_mark_open(uv_loop_t *loop, const char *dir, bool fresh, struct kddm_mark **out);
/* Sync and free the mark. `closed` (may be NULL) is called once its handles are closed. */
void kddm_mark_close(struct kddm_mark *m, void (*closed)(void *arg), void *arg);

uint64_t kddm_mark_index(const struct kddm_mark *m);
/*
 * Returns true if an intact log can have this term and vote. The previous pair is accepted too, because
 * netd may have stopped between updating the mark and the log.
 */
bool kddm_mark_agrees(struct kddm_mark *m, uint64_t term, uint64_t vote);

/* Record that entries up to `index` are on disk and will be acknowledged. */
int kddm_mark_acked(struct kddm_mark *m, uint64_t index);
/* Record that entries from `index` on will be truncated because they conflict with the leader's. */
int kddm_mark_cut(struct kddm_mark *m, uint64_t index);
/* Record a term and vote before libraft stores them. They are on disk when this returns 0. */
int kddm_mark_vote(struct kddm_mark *m, uint64_t term, uint64_t vote);
/* Record that libraft has stored the term and vote. */
void kddm_mark_voted(struct kddm_mark *m);

#endif
