// SPDX-License-Identifier: GPL-2.0
/* See apply_rename.h. */
#include "userland/tools/cli/apply_rename.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

json_t *apply_parse_renames(const char *renames)
{
	_free_ char *copy = must(strdup(renames));
	json_auto_t *names = json_object();

	for (char *rest = copy; rest;) {
		char *to = strsep(&rest, ","), *from = strsep(&to, "=");

		if (!*from || !to || !*to || strchr(to, '=') || json_object_get(names, from) ||
		    json_object_set_new(names, from, json_string(to)) < 0)
			return nullptr;
	}
	return json_incref(names);
}

/* Returns true if the text before the first '=' names a value that consists of nodes. */
static bool is_node_key(const char *text)
{
	const size_t len = strcspn(text, "=");

	return len >= strlen("node") && (!strncmp(text, "nodes", len) || !strncmp(text, "home", len));
}

static bool is_node_option(const char *word)
{
	return !strncmp(word, "--", 2) && is_node_key(word + 2);
}

/* Returns the part of `word` that lists nodes, or NULL. */
static const char *find_nodes(const char *command, const char *previous, const char *word)
{
	const char *equals = strchr(word, '=');

	if ((is_node_option(previous) && !strchr(previous, '=')) ||
	    (!strcmp(command, "port") && !strcmp(previous, "node")) ||
	    (!strcmp(command, "vip") && !strcmp(previous, "dev")))
		return word;
	if (is_node_option(word) || (!strcmp(previous, "--resolved") && is_node_key(word)))
		return equals ? equals + 1 : nullptr;
	return nullptr;
}

/* Each node in the list may be followed by a colon and a device. */
static json_t *rename_in_list(json_t *names, const char *word, const char *list)
{
	_free_ char *text = nullptr;
	size_t size;
	FILE *to = must(open_memstream(&text, &size));

	fwrite(word, 1, (size_t)(list - word), to);
	while (*list) {
		const size_t len = strcspn(list, ",:");
		const char *name = json_string_value(json_object_getn(names, list, len));
		const char *rest = name ? list + len : list;

		list += strcspn(list, ",");
		list += *list == ',';
		fprintf(to, "%s%.*s", name ?: "", (int)(list - rest), rest);
	}
	fclose(to);
	return must(json_string_nocheck(text));
}

void apply_rename_nodes(json_t *names, const char **words, int n, json_t *kept)
{
	for (int i = 1; i < n && strcmp(words[i], "--") != 0; i++) {
		const char *list = find_nodes(words[0], words[i - 1], words[i]);
		json_t *word = list ? rename_in_list(names, words[i], list) : nullptr;

		if (word && json_array_append_new(kept, word) == 0)
			words[i] = json_string_value(word);
	}
}
