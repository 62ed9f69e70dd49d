/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_ARRAY_H
#define SSI_ARRAY_H

/* The number of elements. The compiler warns if `array` is a pointer. */
#define ARRAY_SIZE(array) (sizeof(array) / sizeof(*(array)))

#endif
