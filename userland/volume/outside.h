/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_VOLUME_OUTSIDE_H
#define SSI_VOLUME_OUTSIDE_H

/* ssi-volume --outside DIR|DEVICE [PID]. `args` follow the option. Returns 0 or -1. */
int outside_main(char *const *args);

#endif
