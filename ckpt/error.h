/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Error convention of ckpt. Functions fail with a negative errno. If a function has an `error` parameter,
 * it receives a one-line message for the user that names the failure and the program, file or address
 * involved. On success, `error` is left untouched. error_kind_of_errno() lists the errno values that stand for a
 * kind of error.
 */
#ifndef SSI_CKPT_ERROR_H
#define SSI_CKPT_ERROR_H

#define CKPT_ERROR_MAX 1024 /* bytes, including the NUL */

#endif
