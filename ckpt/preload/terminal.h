/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_TERMINAL_H
#define SSI_CKPT_PRELOAD_TERMINAL_H

/*
 * Called first by the root process of the images, and then by every process. `leads` is set if the caller
 * has just created a session and has no children in it yet.
 */
void terminal_take(int leads);

#endif
