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
#define INIT_REPORT	  INIT_PREFIX "REPORT"	  /* send INIT_STARTED right before the program is executed */
#define INIT_ASKS_MAIN	  INIT_PREFIX "ASKS_MAIN" /* send INIT_WHO_IS_MAIN when the main process exits */
#define INIT_REFRESHES	  INIT_PREFIX "REFRESHES" /* send INIT_WANTS_RECORD after each command of --pre */
#define INIT_REOPENS	  INIT_PREFIX "REOPENS"	  /* a restore adds mounts that cover the files of ssi-init */
#define INIT_MOUNTS	  INIT_PREFIX "MOUNTS"	  /* the text of lib/kernel/sandbox.h */
/*
 * The rest of a unit's sandbox, as words in hexadecimal: the bounding set, the securebits, no_new_privs, MDWE, and then
 * the seccomp filters, oldest first. The text is part of the start record.
 */
#define INIT_CONFINEMENT INIT_PREFIX "CONFINEMENT"

/* ssi-init INIT_PROBE [WORD]... only waits; see run/unit/probe.h. */
#define INIT_PROBE "--probe"
/* ssi-init INIT_COMMAND UID GID GROUPS COMMAND becomes a shell that runs a command of the unit. */
#define INIT_COMMAND "--command"

/*
 * ssi-init can receive signals on a node in place of a program. The caller blocks all signals, and selects the mode with
 * argv[0], which also becomes the name of the process. Further arguments of FORWARD_TO_PROCESS are only for `ps`.
 */
#define FORWARD_TO_PROCESS "ssi-pid"	/* signals the pidfd on standard input, until that process exits */
#define FORWARD_TO_COMMAND "ssi-proxy"	/* runs its arguments for each signal */
#define FORWARD_SIGNAL	   "SSI_SIGNAL" /* the variable in which that command gets the number */

/* An sd_notify line from ssi-init, followed by the PID of the main process. */
#define INIT_STARTED "X_NETSSI_STARTED="
/* The supervisor answers this line by queueing the signal INIT_MAIN_IS, with the PID that MAINPID= has set. */
#define INIT_WHO_IS_MAIN "X_NETSSI_WHO_IS_MAIN=1"
#define INIT_MAIN_IS	 SIGURG
/* This line ends with the number of a memfd. The supervisor writes the start record there, and sends the signal. */
#define INIT_WANTS_RECORD "X_NETSSI_WANTS_RECORD="
#define INIT_RECORD_READY SIGURG

/* The first character of a command that runs as root instead of the application's user. */
#define INIT_AS_ROOT '+'
/* The first character of a unit's own command, which runs in the sandbox. INIT_AS_ROOT may follow. */
#define INIT_CONFINED '^'

#endif
