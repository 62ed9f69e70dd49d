/* SPDX-License-Identifier: GPL-2.0 */
/* Check the requirements of the replicated log: O_TMPFILE support in its directory, and free AIO capacity. */
#ifndef SSI_LOG_DISK_H
#define SSI_LOG_DISK_H

struct log_disk {
	bool files, requests; /* true if the requirement is met or cannot be checked */
	char files_text[128], requests_text[128];
	const char *files_remedy, *requests_remedy;
};

void log_disk_probe(struct log_disk *d);

#endif
