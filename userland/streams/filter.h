/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `ssi-streams --filter` command, which counts, checksums and mirrors the data that the kernel relays
 * for an application. See ssi-streams(8).
 */
#ifndef SSI_STREAMS_FILTER_H
#define SSI_STREAMS_FILTER_H

/* Returns the exit status. */
int filter_main(int argc, char **argv);

#endif
