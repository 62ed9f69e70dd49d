// SPDX-License-Identifier: GPL-2.0
/*
 * Parser for netd.conf. A table maps each key to its field in struct netd_conf. lib/util/text/trim.h defines the
 * line syntax.
 */
#include "conf.h"

#include <ctype.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/relay/lane_set.h"
#include "userland/lib/proto/relay/streams_mode.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/lib/util/text/trim.h"
#include "userland/lib/util/system/conf_value.h"
#include "userland/lib/util/system/installed.h"

#define DEFAULT_PORT 7946

enum conf_kind { CONF_TEXT, CONF_WORD /* keyword, converted to lower case */, CONF_PORT };

#define CONF_KEYS(KEY)                  \
	KEY(CONF_TEXT, name)            \
	KEY(CONF_TEXT, address)         \
	KEY(CONF_TEXT, bearer)          \
	KEY(CONF_WORD, transport)       \
	KEY(CONF_PORT, port)            \
	KEY(CONF_TEXT, bulk_address)    \
	KEY(CONF_WORD, bulk)            \
	KEY(CONF_WORD, bulk_lanes)      \
	KEY(CONF_TEXT, criu)            \
	KEY(CONF_WORD, connections)     \
	KEY(CONF_WORD, streams)         \
	KEY(CONF_WORD, local_tcp)       \
	KEY(CONF_TEXT, metrics)         \
	KEY(CONF_WORD, datapath)        \
	KEY(CONF_TEXT, watchdog)        \
	KEY(CONF_WORD, exec)            \
	KEY(CONF_WORD, list_vips)       \
	KEY(CONF_TEXT, untested_criu)   \
	KEY(CONF_WORD, untested_kernel) \
	KEY(CONF_WORD, xdp)

static const struct conf_entry {
	const char *key;
	enum conf_kind kind;
	size_t offset, size;
} conf_entries[] = {
#define ENTRY(kind, f) {#f, kind, offsetof(struct netd_conf, f), sizeof(((struct netd_conf *)0)->f)},
	CONF_KEYS(ENTRY)
#undef ENTRY
};

static int conf_set(struct netd_conf *c, const char *key, const char *value, const char **why)
{
	for (size_t i = 0; i < ARRAY_SIZE(conf_entries); i++) {
		const struct conf_entry *e = &conf_entries[i];
		char *end;
		long port;

		if (strcasecmp(e->key, key) != 0)
			continue;
		if (e->kind != CONF_PORT) {
			char *to = (char *)c + e->offset;

			*why = "value too long";
			if (strlen(value) >= e->size)
				return -EINVAL;
			strcpy(to, value);
			for (; e->kind == CONF_WORD && *to; to++)
				*to = (char)tolower((unsigned char)*to);
			return 0;
		}
		*why = "not a port number from 1 to 65535";
		port = strtol(value, &end, 10);
		if (*value == 0 || *end || port < 1 || port > 65535)
			return -EINVAL;
		*(uint16_t *)((char *)c + e->offset) = (uint16_t)port;
		return 0;
	}
#define NAME(kind, f) " " #f
	*why = "unknown key; see netd.conf(5), valid keys are:" CONF_KEYS(NAME);
#undef NAME
	return -EINVAL;
}

static int conf_line(struct netd_conf *c, char *line, const char **why)
{
	char *eq, *value;

	line = typed_trim(line);
	if (!*line || *line == '#')
		return 0;
	eq = strchr(line, '=');
	if (!eq) {
		*why = "not of the form key = value";
		return -EINVAL;
	}
	*eq = 0;
	value = typed_value(eq + 1, why);
	if (!value)
		return -EINVAL;
	line = typed_trim(line);
	*why = typed_odd(line) ?: typed_odd(value);
	return *why ? -EINVAL : conf_set(c, line, value, why);
}

static int conf_check(const struct netd_conf *c, const char *path)
{
	if (strcmp(c->transport, "auto") && strcmp(c->transport, "tcp") && strcmp(c->transport, "tipc")) {
		log_err("%s: transport \"%s\" is not auto, tcp or tipc", path, c->transport);
		return -EINVAL;
	}
	if (strcmp(c->bulk, "tcp") && (strcmp(c->bulk, "smc") || !*c->bulk_address)) {
		log_err("%s: bulk \"%s\" is not tcp, or smc together with a bulk_address", path, c->bulk);
		return -EINVAL;
	}
	if (strcmp(c->bulk_lanes, "auto") &&
	    (*c->bulk_lanes < '1' || *c->bulk_lanes > '0' + LANES_MAX || c->bulk_lanes[1])) {
		log_err("%s: bulk_lanes \"%s\" is not auto or a number from 1 to %d", path, c->bulk_lanes,
			LANES_MAX);
		return -EINVAL;
	}
	if (strcmp(c->connections, "auto") && strcmp(c->connections, "criu")) {
		log_err("%s: connections \"%s\" is not auto or criu", path, c->connections);
		return -EINVAL;
	}
	if (*c->streams && streams_mode_named(c->streams) < 0) {
		log_err("%s: streams \"%s\" is not auto, follow or stay", path, c->streams);
		return -EINVAL;
	}
	if (strcmp(c->local_tcp, "plain") && strcmp(c->local_tcp, "auto")) {
		log_err("%s: local_tcp \"%s\" is not plain or auto", path, c->local_tcp);
		return -EINVAL;
	}
	if (strcmp(c->datapath, "auto") && strcmp(c->datapath, "ebpf") && strcmp(c->datapath, "netfilter")) {
		log_err("%s: datapath \"%s\" is not auto, ebpf or netfilter", path, c->datapath);
		return -EINVAL;
	}
	if (strcmp(c->list_vips, "yes") && strcmp(c->list_vips, "no")) {
		log_err("%s: list_vips \"%s\" is not yes or no", path, c->list_vips);
		return -EINVAL;
	}
	if (strcmp(c->exec, "yes") && strcmp(c->exec, "no")) {
		log_err("%s: exec \"%s\" is not yes or no", path, c->exec);
		return -EINVAL;
	}
	if (strcmp(c->untested_kernel, "yes") && strcmp(c->untested_kernel, "no")) {
		log_err("%s: untested_kernel \"%s\" is not yes or no", path, c->untested_kernel);
		return -EINVAL;
	}
	if (*c->untested_criu && (!isdigit((unsigned char)*c->untested_criu) ||
				  c->untested_criu[strspn(c->untested_criu, "0123456789.")])) {
		log_err("%s: untested_criu \"%s\" is not a version such as 9.1; see `netctl check`", path,
			c->untested_criu);
		return -EINVAL;
	}
	if (*c->watchdog && strncmp(c->watchdog, "/dev/", 5)) {
		log_err("%s: watchdog \"%s\" is not a device such as /dev/watchdog", path, c->watchdog);
		return -EINVAL;
	}
	if (strcmp(c->xdp, "auto") && strcmp(c->xdp, "on") && strcmp(c->xdp, "turns") &&
	    strcmp(c->xdp, "off")) {
		log_err("%s: xdp \"%s\" is not auto, on, turns or off", path, c->xdp);
		return -EINVAL;
	}
	return 0;
}

int netd_conf_read_file(struct netd_conf *c, const char *path)
{
	_free_ char *text = nullptr;
	char *rest, *line;
	const char *why;

	memset(c, 0, sizeof(*c));
	gethostname(c->name, sizeof(c->name) - 1);
	strcpy(c->transport, "auto");
	strcpy(c->bulk, "tcp");
	strcpy(c->bulk_lanes, "auto");
	snprintf(c->criu, sizeof(c->criu), "%s", installed_tool("criu"));
	strcpy(c->connections, "auto");
	strcpy(c->local_tcp, "auto");
	strcpy(c->datapath, "auto");
	strcpy(c->xdp, "auto");
	strcpy(c->exec, "yes");
	strcpy(c->list_vips, "no");
	strcpy(c->untested_kernel, "no");
	c->port = DEFAULT_PORT;

	rest = text = text_read_path(path, CONF_FILE_MAX);
	if (!text && errno == ENOENT)
		return 0;
	if (!text) {
		log_err("%s: %s", path, text_strerror(errno));
		return -EINVAL;
	}
	for (unsigned int n = 1; (line = text_next_line(&rest)); n++) {
		if (conf_line(c, line, &why) < 0) {
			log_err("%s:%u: %s", path, n, why);
			return -EINVAL;
		}
	}
	return conf_check(c, path);
}
