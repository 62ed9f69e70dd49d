/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Image files that list what the frozen processes have open or mapped, as far as the target needs the same content. Each
 * record is "INODE SIZE MTIME PATH" with the time in nanoseconds and a NUL, and a path can occur several times. The source's netd reads them.
 */
#ifndef SSI_USED_FILES_H
#define SSI_USED_FILES_H

#define USED_FILES	      "used"
#define USED_FILES_OF_WORKERS "used-by-workers"

#endif
