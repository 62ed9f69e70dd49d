// SPDX-License-Identifier: GPL-2.0
/* Reads and writes the JSON list of an application's loopback connections. */
#include "userland/streams/loopback/state/split_list.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define TEXT_MAX (80 << 20) /* the data of unaccepted connections takes most of this */

json_t *split_list_read(int file, int *err)
{
	_free_ char *text = nullptr;
	json_t *list = nullptr;
	struct stat st;
	ssize_t n;

	*err = file < 0 || fstat(file, &st) < 0 ? -EINVAL : st.st_size > TEXT_MAX ? -E2BIG : 0;
	if (*err)
		return nullptr;
	text = must(malloc((size_t)st.st_size + 1));
	n = pread(file, text, (size_t)st.st_size, 0);
	if (n >= 0)
		list = json_loadb(text, (size_t)n, JSON_REJECT_DUPLICATES, nullptr);
	*err = n < 0					? -EIO
	       : !json_is_array(list)			? -EINVAL
	       : json_array_size(list) > SPLIT_LIST_MAX ? -E2BIG
							: 0;
	if (!*err)
		return list;
	json_decref(list);
	return nullptr;
}

int split_list_write(int file, json_t *list)
{
	_free_ char *text = must(json_dumps(list, JSON_COMPACT));
	size_t len = strlen(text);

	return ftruncate(file, 0) < 0 || pwrite(file, text, len, 0) != (ssize_t)len ? -EIO : 0;
}

/* Returns 0 if the text is no port. */
static uint16_t read_port(const char *text)
{
	const size_t digits = strspn(text, "0123456789");
	const unsigned long port = digits <= 5 && !text[digits] ? strtoul(text, nullptr, 10) : 0;

	return port <= UINT16_MAX ? htons((uint16_t)port) : 0;
}

/* Parse ADDRESS:PORT or [ADDRESS]:PORT. sscanf() would add to the freeze. */
static int read_end(const char *text, struct loopback_end *out)
{
	const char *colon = text ? strrchr(text, ':') : nullptr;
	const bool has_brackets = colon && *text == '[' && colon[-1] == ']';
	const size_t len = colon ? (size_t)(colon - text) - 2 * has_brackets : 0;
	char addr[INET6_ADDRSTRLEN] = "";

	*out = (struct loopback_end){0};
	if (!len || len >= sizeof(addr) || !(out->port = read_port(colon + 1)))
		return -EINVAL;
	memcpy(addr, text + has_brackets, len);
	if (has_brackets)
		return inet_pton(AF_INET6, addr, out->addr) == 1 ? 0 : -EINVAL;
	out->addr[10] = out->addr[11] = 0xff;
	return inet_pton(AF_INET, addr, out->addr + 12) == 1 ? 0 : -EINVAL;
}

int split_list_end(json_t *entry, struct loopback_end *out)
{
	return read_end(field_string(entry, "own"), out);
}

int split_list_peer(json_t *entry, struct loopback_end *out)
{
	return read_end(field_string(entry, "peer"), out);
}

int split_list_pair(json_t *entry, struct loopback_pair *out)
{
	return split_list_end(entry, &out->from) ?: read_end(field_string(entry, "other"), &out->to);
}

json_t *split_list_address(const struct loopback_end *e)
{
	char addr[INET6_ADDRSTRLEN];

	return json_sprintf("[%s]:%u", inet_ntop(AF_INET6, e->addr, addr, sizeof(addr)), ntohs(e->port));
}

json_t *split_list_entry(const struct loopback_pair *p)
{
	return json_pack("{so so}", "own", split_list_address(&p->from), "other", split_list_address(&p->to));
}
