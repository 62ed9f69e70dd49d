/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The threads of the lanes. The caller is that of lane 0. The others are created only once, because in CRIU each takes a
 * PID from the small range that the application does not use.
 */
#ifndef SSI_CKPT_LANE_THREADS_H
#define SSI_CKPT_LANE_THREADS_H

/* Call lane_threads_end() even after a failure. */
bool lane_threads_start(unsigned int lanes);
/* Runs `work` for all lanes at once, with the caller's priority, and waits for them. */
typedef void lane_work_fn(unsigned int lane, void *arg);
void lane_threads_run(lane_work_fn *work, void *arg);
/* Afterwards the kernel has released the threads and their PIDs. */
void lane_threads_end(void);

#endif
