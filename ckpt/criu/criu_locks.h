/* SPDX-License-Identifier: GPL-2.0 */
/* The format of CRIU's image of file locks. Each message describes one lock. */
#ifndef SSI_CKPT_CRIU_LOCKS_H
#define SSI_CKPT_CRIU_LOCKS_H

#define CRIU_IMAGE_LOCKS 0x54323616U
#define CRIU_LOCKS_NAME	 "filelocks.img"

enum lock_field { LOCK_KIND = 1, LOCK_TYPE, LOCK_PID, LOCK_FD, LOCK_START, LOCK_LENGTH };
enum lock_kind { LOCK_KIND_POSIX = 1, LOCK_KIND_FLOCK = 2, LOCK_KIND_OFD = 4 };

#endif
