/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives huge pages to exactly those blocks that the source announces as nearly full. With the policy "always", the first
 * page of a sparse block would take 2 MB. MADV_HUGEPAGE and MADV_NOHUGEPAGE would leave flags on the application's
 * mappings, so huge pages are disabled for the whole process, except while a block is collapsed.
 */
#ifndef SSI_CKPT_MEMORY_HUGE_BLOCKS_H
#define SSI_CKPT_MEMORY_HUGE_BLOCKS_H

/*
 * Huge pages stay disabled after the stream, or khugepaged would fill the sparse blocks before the restore. Each restored
 * process gets its own setting (ckpt/preload/memory/huge_pages.c).
 */
void huge_blocks_begin(void);
/* fork() and mremap() then handle one page table entry instead of 512. A failure only makes the restore slower. */
void huge_blocks_collapse(char *block);
/* Makes the first write to another block, while other threads may be collapsing theirs. The page's content is lost. */
void huge_blocks_touch(char *page);

#endif
