/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_WINDOWS_H
#define SSI_CKPT_WINDOWS_H

/*
 * Sends a window update on restored connections whose receive window was closed. `images` is the image
 * directory. Call it in the application's PID and network namespaces, after CRIU has left repair mode and
 * before the processes resume.
 */
void windows_announce(const char *images);

#endif
