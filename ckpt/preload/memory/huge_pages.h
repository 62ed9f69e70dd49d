/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_HUGE_PAGES_H
#define SSI_CKPT_PRELOAD_HUGE_PAGES_H

/* Call before CRIU opens a file. */
void thp_restore_setting_on_criu_open(int dir, const char *path);

#endif
