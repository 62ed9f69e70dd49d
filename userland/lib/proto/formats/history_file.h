/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The output that a service's instance APP has produced on this node, in HISTORY_DIR/APP.log and, before that,
 * APP.log.1. The supervisor writes the files, and netd merges those of all nodes.
 *
 * Each line begins with a stamp and a space. The stamp is the Unix time in microseconds, raised if necessary to
 * exceed the previous one. That also holds across a migration, so a difference between the clocks cannot
 * reorder the lines of one process.
 */
#ifndef SSI_HISTORY_FILE_H
#define SSI_HISTORY_FILE_H

#define HISTORY_DIR	 "/var/lib/netssi/log"
#define HISTORY_FILE_MAX (1 << 20)
#define HISTORY_LINE_MAX 4096 /* longer lines are split */

#endif
