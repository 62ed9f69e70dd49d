/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_LOOP_DEVICE_H
#define SSI_LOOP_DEVICE_H

#define LOOP_DEVICE_SIZE 32

/*
 * Binds a free loop device to `file`, and returns its fd or -errno. `mode` is O_RDONLY or O_RDWR. The device uses
 * direct I/O if the file does, and is released when its last user closes it.
 */
int loop_device_open(int file, int mode, char device[LOOP_DEVICE_SIZE]);

#endif
