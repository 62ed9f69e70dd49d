/* SPDX-License-Identifier: GPL-2.0 */
/* The command `ssi-streams --filter`: counts, sums and mirrors what the kernel carries for an application. See ssi-streams(8). */
#ifndef SSI_STREAMS_FILTER_H
#define SSI_STREAMS_FILTER_H

/* Returns the exit status. */
int filter_main(int argc, char **argv);

#endif
