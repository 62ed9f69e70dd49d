// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/linked_files.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"

#define PER_NODE "/@(etc|opt|run|usr|var/log)?(/*)"
#define PROGRAMS "/usr/@(bin|sbin|lib|lib64|libexec)?(/*)" /* they differ during each rolling upgrade */
#define IGNORED	 "@(/var/log/*@(log|.out|.err)*([!/])|/run/*.@(pid|lock))"

bool linked_files_are_per_node(const char *path)
{
	return fnmatch(PER_NODE, path, FNM_EXTMATCH) == 0;
}

static bool add_file(const FTSENT *e, struct linked_files_budget *budget, uint64_t *sum)
{
	uint64_t hash = fnv1a(FNV1A_START, e->fts_path);
	_close_ int fd = -1;
	char block[16384];
	ssize_t n = -1;

	budget->bytes -= e->fts_statp->st_size;
	if (budget->bytes >= 0)
		fd = open(e->fts_path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	for (off_t left = e->fts_statp->st_size; left >= 0 && (n = read(fd, block, sizeof(block))) > 0;
	     left -= n)
		hash = fnv1a_bytes(hash, block, (size_t)n);
	*sum += hash; /* the order of the entries differs between nodes */
	return n == 0;
}

uint32_t linked_files_checksum(const char *path, struct linked_files_budget *budget)
{
	bool is_complete = --budget->entries >= 0 && access(path, F_OK) == 0;
	uint64_t sum = 0;
	FTS *walk;

	if (!is_complete || fnmatch(PROGRAMS, path, FNM_EXTMATCH) == 0)
		return is_complete;
	walk = must(fts_open((char *[]){(char *)path, nullptr}, FTS_LOGICAL, nullptr));
	for (const FTSENT *e; is_complete && (e = fts_read(walk));)
		is_complete = --budget->entries >= 0 && e->fts_info != FTS_DNR && e->fts_info != FTS_ERR &&
			      (e->fts_info != FTS_F || fnmatch(IGNORED, e->fts_path, FNM_EXTMATCH) == 0 ||
			       add_file(e, budget, &sum));
	fts_close(walk);
	return is_complete ? (uint32_t)(sum ^ sum >> 32) | 1 : 0;
}
