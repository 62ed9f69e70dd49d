/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes backups fail on the outdated files that a service's volume hides. tar can walk the mark of appfiles/data_absent.h,
 * and root may read any file, so the mark gets a file whose opening netd denies.
 */
#ifndef SSI_SERVICES_HIDDEN_FILES_H
#define SSI_SERVICES_HIDDEN_FILES_H

struct netd;

/* Call when a service with a volume may have started on this node. */
void hidden_files_guard(struct netd *n);

#endif
