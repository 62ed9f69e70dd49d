/* SPDX-License-Identifier: GPL-2.0 */
/* The job queue (`ssi-run --job`). Commands: job-submit, jobs. admission.h describes how jobs start. */
#ifndef SSI_JOBS_H
#define SSI_JOBS_H

struct netd;

int jobs_subsystem_init(struct netd *n);
/* Call when a supervisor has sent its hello or has exited, because a waiting job depends on both. */
void jobs_on_supervisor_changed(struct netd *n, const char *name);

#endif
