/* SPDX-License-Identifier: GPL-2.0 */
/* An array that grows. A zeroed one is empty. Adding an element invalidates the pointers to the others. */
#ifndef SSI_VECTOR_H
#define SSI_VECTOR_H

#include "userland/lib/util/grow.h"

#define VECTOR(type)            \
	struct {                \
		type *at;       \
		size_t n, size; \
	}

/* Makes room for `more` elements after the last one. */
#define vector_reserve(v, more) \
	((v).at = grow((v).at, &(v).size, (v).n * sizeof(*(v).at), (more) * sizeof(*(v).at)))
/* The value may be a compound literal. It must not refer to the vector. */
#define vector_push(v, ...) (vector_reserve(v, 1), (v).at[(v).n] = (__VA_ARGS__), (void)(v).n++)
#define vector_end(v)	    ((v).n ? (v).at + (v).n : (v).at)
#define vector_last(v)	    ((v).n ? vector_end(v) - 1 : nullptr)
#define vector_each(e, v)   for (auto e = (v).at; e < vector_end(v); e++)
#define vector_free(v)	    (free((v).at), (v).at = nullptr, (void)((v).n = (v).size = 0))

#endif
