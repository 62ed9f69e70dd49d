/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the named pipes that no program has open, in the upper levels of /run, /tmp and /var/tmp. */
#ifndef SSI_STREAMS_PIPE_FILES_H
#define SSI_STREAMS_PIPE_FILES_H

/* Those that belong to no other home become pipes of this node's (unix/pipe/named_pipe.h). */
void pipe_files_search(void);

#endif
