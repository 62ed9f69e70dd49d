/* SPDX-License-Identifier: GPL-2.0 */
/* Paths that several layers of ssi-run use. */
#ifndef SSI_RUN_PATHS_H
#define SSI_RUN_PATHS_H

#define RUN_DIR "/run/netssi"

#endif
