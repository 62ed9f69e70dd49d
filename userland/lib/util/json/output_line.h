/* SPDX-License-Identifier: GPL-2.0 */
/* Converts a line of an application's output to JSON. */
#ifndef SSI_OUTPUT_LINE_H
#define SSI_OUTPUT_LINE_H

#include "jsonline.h"

/* Like jsonline_string(), but a NUL becomes '?' as other control characters do. Modifies `line`. */
static inline json_t *output_line_to_json(char *line, size_t len)
{
	for (size_t i = 0; i < len; i++)
		line[i] = line[i] ?: '?';
	return jsonline_string(line, len);
}

#endif
