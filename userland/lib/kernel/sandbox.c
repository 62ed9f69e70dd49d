// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/sandbox.h"

#include <errno.h>
#include <stdio.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

struct sandbox app_sandbox;

int sandbox_select(const char *text)
{
	struct sandbox *s = &app_sandbox;
	struct sandbox_rule rule;
	char path[PATH_MAX];

	while (s->n)
		free(s->rules[--s->n].path);
	free(s->text);
	s->text = text && *text ? must(strdup(text)) : nullptr;
	while (sandbox_read_rule(&text, &rule, path)) {
		s->rules = must(reallocarray(s->rules, s->n + 1, sizeof(rule)));
		rule.path = must(strdup(path));
		s->rules[s->n++] = rule;
	}
	return text && *text ? -EPROTO : 0;
}

int sandbox_select_hiding_cluster(const char *text)
{
	static const char *const hidden[] = {"/etc/netssi", "/var/lib/netssi", "/var/lib/netssi-volumes"};
	_free_ char *all = nullptr;
	char real[PATH_MAX];
	size_t size;
	FILE *out;

	if (!text || !*text)
		return sandbox_select(text);
	out = must(open_memstream(&all, &size));
	fputs(text, out);
	for (size_t i = 0; i < ARRAY_SIZE(hidden); i++)
		if (realpath(hidden[i], real))
			fprintf(out, "%c %u %s\n", SANDBOX_HIDE, MOUNT_ATTR_RDONLY, real);
	fprintf(out, "%c 0 " SANDBOX_RUN_DIR "\n", SANDBOX_RUN);
	fclose(out);
	return sandbox_select(all);
}

const struct sandbox_rule *sandbox_nearest_rule(const char *path)
{
	for (size_t i = app_sandbox.n; i-- > 0;)
		if (sandbox_path_is_within(path, app_sandbox.rules[i].path))
			return &app_sandbox.rules[i];
	return nullptr;
}

bool sandbox_has_mount(const char *path)
{
	const struct sandbox_rule *rule = sandbox_nearest_rule(path);

	return rule &&
	       (rule->kind == SANDBOX_DEVICES || rule->kind == SANDBOX_RUN || !strcmp(rule->path, path));
}

bool sandbox_is_private(const char *path)
{
	for (size_t i = 0; i < app_sandbox.n; i++)
		if (app_sandbox.rules[i].kind == SANDBOX_PRIVATE &&
		    sandbox_path_is_within(path, app_sandbox.rules[i].path))
			return true;
	return false;
}

bool sandbox_has_attribute(unsigned int attribute)
{
	for (size_t i = 0; i < app_sandbox.n; i++)
		if (app_sandbox.rules[i].attributes & attribute)
			return true;
	return false;
}
