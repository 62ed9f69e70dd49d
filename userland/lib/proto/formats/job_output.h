/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The result of a detached job, on the node where it runs or has ended. The supervisor writes the output to
 * JOB_OUTPUT_DIR/NAME.log, and at the end a line with the exit status to NAME.status. netd reads both.
 */
#ifndef SSI_JOB_OUTPUT_H
#define SSI_JOB_OUTPUT_H

#define JOB_OUTPUT_DIR "/var/lib/netssi/jobs"
/* NAME.log then becomes NAME.log.1. The freeze of a migration copies both files. */
#define JOB_OUTPUT_FILE_MAX (16 << 20)

#endif
