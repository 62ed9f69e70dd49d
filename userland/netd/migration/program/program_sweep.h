/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_PROGRAM_SWEEP_H
#define SSI_PROGRAM_SWEEP_H

struct netd;

/*
 * Start periodically removing the files that no local program uses from the file store
 * (system/store/file_store.h).
 */
void program_sweep_start(struct netd *n);

#endif
