/* SPDX-License-Identifier: GPL-2.0 */
/*
 * How the supervisor tells ssi-init to start the program. The instructions are environment variables, so that
 * the command line stays compatible with supervisors that were started before an upgrade. ssi-init removes
 * them before it runs anything.
 */
#ifndef SSI_RUN_INIT_PROTOCOL_H
#define SSI_RUN_INIT_PROTOCOL_H

#define INIT_PREFIX	  "SSI_INIT_"
#define INIT_PRE	  INIT_PREFIX "PRE_%u"	     /* the commands of --pre, numbered from 0 */
#define INIT_CAPABILITIES INIT_PREFIX "CAPABILITIES" /* the ambient capabilities, as a decimal mask */
#define INIT_FORKING	  INIT_PREFIX "FORKING"	     /* the PID file of a forking daemon, or "" */
#define INIT_REPORT	  INIT_PREFIX "REPORT" /* send INIT_STARTED right before the program is executed */

/* An sd_notify line from ssi-init, followed by the PID of the main process. */
#define INIT_STARTED "X_NETSSI_STARTED="

/* The first character of a command that runs as root instead of the application's user. */
#define INIT_AS_ROOT '+'

#endif
