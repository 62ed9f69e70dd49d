/* SPDX-License-Identifier: GPL-2.0 */
/* Comparators for qsort() and bsearch(). Each also serves a struct whose first member has that type. */
#ifndef SSI_COMPARE_H
#define SSI_COMPARE_H

#include <stdint.h>
#include <string.h>

static inline int compare_ints(const void *a, const void *b)
{
	const int *x = (const int *)a, *y = (const int *)b;

	return (*x > *y) - (*x < *y);
}

/* ino_t has 64 bits on all supported platforms. */
static inline int compare_inodes(const void *a, const void *b)
{
	const uint64_t *x = (const uint64_t *)a, *y = (const uint64_t *)b;

	return (*x > *y) - (*x < *y);
}

/* For trees of tsearch(3) whose keys are numbers in place of pointers. */
static inline int compare_addresses(const void *a, const void *b)
{
	return ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

/* The elements are arrays of characters, not pointers. */
static inline int compare_texts(const void *a, const void *b)
{
	return strcmp((const char *)a, (const char *)b);
}

#endif
