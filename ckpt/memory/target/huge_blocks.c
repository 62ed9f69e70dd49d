// SPDX-License-Identifier: GPL-2.0
/* See huge_blocks.h. */
#include "ckpt/memory/target/huge_blocks.h"

#include <linux/mman.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/prctl.h>

#include "ckpt/memory/format/stream.h"

static bool had_huge_pages; /* this process had not disabled them */
/* The collapses share this lock, so huge pages are disabled for its exclusive holder. */
static pthread_rwlock_t setting = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void count_collapses(int change)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	static int collapses;

	pthread_mutex_lock(&lock);
	if (had_huge_pages && (!collapses || collapses + change == 0))
		prctl(PR_SET_THP_DISABLE, collapses + change == 0, 0, 0, 0);
	collapses += change;
	pthread_mutex_unlock(&lock);
}

void huge_blocks_begin(void)
{
	had_huge_pages = prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0) == 0;
	count_collapses(0);
}

void huge_blocks_collapse(char *block)
{
	pthread_rwlock_rdlock(&setting);
	count_collapses(1);
	madvise(block, MEMORY_PAGE, MADV_POPULATE_WRITE);
	madvise(block, MEMORY_HUGE, MADV_COLLAPSE);
	count_collapses(-1);
	pthread_rwlock_unlock(&setting);
}

void huge_blocks_touch(char *page)
{
	pthread_rwlock_wrlock(&setting);
	*(volatile char *)page = 0;
	pthread_rwlock_unlock(&setting);
}
