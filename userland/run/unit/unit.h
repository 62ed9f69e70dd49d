/* SPDX-License-Identifier: GPL-2.0 */
/* The modes of ssi-run that netd uses for packaged units; see lib/proto/unit.h. They return an exit status. */
#ifndef SSI_RUN_UNIT_H
#define SSI_RUN_UNIT_H

int unit_describe_main(const char *name);
int unit_block_main(char *const *units);

#endif
