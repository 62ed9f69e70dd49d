/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checkpoint manifest definitions shared by the writer and by netd, which reads the manifest before a
 * restore.
 */
#ifndef SSI_MANIFEST_H
#define SSI_MANIFEST_H

#define CKPT_MANIFEST "manifest.json"
/*
 * The manifest field "netssi". Format 2 added pre-copy, 3 the fast path, 4 container images, 5 host names
 * and images whose program is PID 1, 6 the mounts of a unit's sandbox, 7 --listen, 8 --source VIP, and 9 the
 * filters of a unit's cgroup.
 */
#define CKPT_FORMAT 9
#define CKPT_KEEP_S 600 /* maximum age of saved connections; also limits how far their clocks advance */

#endif
