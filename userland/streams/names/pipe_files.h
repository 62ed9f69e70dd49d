/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the named pipes that no program has open, in the upper levels of /run, /tmp and /var/tmp. */
#ifndef SSI_STREAMS_PIPE_FILES_H
#define SSI_STREAMS_PIPE_FILES_H

/* A pipe belongs to the home of the visitor that has created it, or else to this node's if `is_home` (unix/pipe/named_pipe.h). */
void pipe_files_search(bool is_home);

#endif
