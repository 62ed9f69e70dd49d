/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_RUN_FORWARD_H
#define SSI_RUN_FORWARD_H

/* Returns only if argv[0] selects none of the FORWARD_ modes of app/init_protocol.h. */
void forward_signals_if_asked(char **argv);

#endif
