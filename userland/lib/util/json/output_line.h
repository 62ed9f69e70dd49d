/* SPDX-License-Identifier: GPL-2.0 */
/* Converts a line of an application's output to JSON. */
#ifndef SSI_OUTPUT_LINE_H
#define SSI_OUTPUT_LINE_H

#include "jsonline.h"

/* Like jsonline_string(), but a NUL becomes '?'. Modifies `line`. */
static inline json_t *output_line_to_json(char *line, size_t len)
{
	for (size_t i = 0; i < len; i++)
		line[i] = line[i] ?: '?';
	return jsonline_string(line, len);
}

/* Drops the oldest lines until the rest fits into a reply, in which a control character takes six bytes. */
static inline json_t *output_lines_fit(json_t *lines)
{
	size_t size = json_dumpb(lines, nullptr, 0, JSON_COMPACT);

	for (; size > JSONLINE_MAX / 4 * 3; json_array_remove(lines, 0))
		size -= json_dumpb(json_array_get(lines, 0), nullptr, 0, JSON_ENCODE_ANY) + 1;
	return lines;
}

#endif
