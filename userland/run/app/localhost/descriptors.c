// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/localhost/descriptors.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/refusals.h"
#include "userland/lib/bpf/inspect/passing.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/run.h"

constexpr size_t SOCKETS_MAX = 64;

/* Each socket is {"from", "to", "node"}. The names are spelled as in /proc/net/unix, and an unnamed end has "". */
static json_t *imported;

static void make_printable(char *text)
{
	for (; *text; text++)
		if (*text < ' ' || *text > '~')
			*text = '?';
}

static json_t *name_to_json(const char raw[PASSING_NAME_BYTES])
{
	char name[PASSING_NAME_BYTES + 1] = "";
	size_t length = PASSING_NAME_BYTES;

	while (length && !raw[length - 1])
		length--;
	for (size_t i = 0; i < length && (raw[i] || !*raw); i++)
		name[i] = raw[i] ?: '@';
	make_printable(name);
	return json_string(name);
}

static bool is_per_node(const char *name)
{
	return node_names_has(name) ||
	       per_node_has_path(field_string(run.opts.settings, PER_NODE_OPTION), name);
}

json_t *descriptors_export(void)
{
	struct passing_record record;
	json_t *sockets = json_array(), *socket;
	size_t i;

	for (i = passing_read(&record); i--;) {
		socket = json_pack("{so so ss}", "from", name_to_json(record.slots[i].names[0]), "to",
				   name_to_json(record.slots[i].names[1]), "node", run.here);
		if (!is_per_node(field_text(socket, "from")) && !is_per_node(field_text(socket, "to")))
			json_array_append(sockets, socket);
		json_decref(socket);
	}
	json_array_foreach(imported, i, socket)
	{
		if (json_array_size(sockets) < SOCKETS_MAX)
			json_array_append(sockets, socket);
	}
	return sockets;
}

void descriptors_begin(json_t *earlier)
{
	json_decref(imported);
	imported = json_incref(earlier);
	passing_watch(run.ns.init, run.ns.cgroup_id);
}

/* Returns the names of the node's UNIX sockets as the keys of an object. */
static json_t *read_names_in_use(void)
{
	FILE *table = fopen("/proc/self/net/unix", "re");
	json_t *names = json_object();
	char line[512];

	while (table && fgets(line, sizeof(line), table)) {
		size_t length = strcspn(line, "\n");
		int start = 0;

		while (length &&
		       line[length - 1] ==
			       '@') /* the record cannot show the trailing zeros of an abstract name */
			length--;
		line[length] = '\0';
		make_printable(line);
		if (sscanf(line, "%*s %*s %*s %*s %*s %*s %*s %n", &start) == 0 && start && line[start])
			json_object_set(names, line + start, json_true());
	}
	if (table)
		fclose(table);
	return names;
}

/* Returns NULL if the socket is gone. */
static const char *present_name(json_t *socket, json_t *names)
{
	const char *from = field_text(socket, "from"), *to = field_text(socket, "to");

	return json_object_get(names, to) ? to : json_object_get(names, from) ? from : nullptr;
}

static void add_loss(json_t *notes, pid_t pid, int fd, const char *name)
{
	blockers_add(notes,
		     blocker_new(KIND_PASSED_DESCRIPTORS, pid, fd, name,
				 "this UNIX socket has passed descriptors or urgent data to or from another "
				 "program, which is impossible between nodes",
				 CHECK_TOGETHER));
}

void descriptors_add_losses(json_t *notes, json_t *split_conns, const char *target)
{
	json_auto_t *sockets = descriptors_export();
	json_auto_t *names = json_array_size(sockets) ? read_names_in_use() : nullptr;
	unsigned int inode;
	json_t *entry;
	size_t i;

	json_array_foreach(sockets, i, entry)
	{
		const char *name = present_name(entry, names);

		if (name && strcmp(target ?: "", field_text(entry, "node")) != 0)
			add_loss(notes, 0, -1, name);
	}
	json_array_foreach(split_conns, i, entry)
	{
		const char *path = field_text(entry, "path");

		if (sscanf(path, "socket:[%u]", &inode) == 1 && passing_has_used(inode))
			add_loss(notes, (pid_t)field_int(entry, "pid"), (int)field_int(entry, "fd"), path);
	}
}
