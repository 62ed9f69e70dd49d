// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/sandbox.h"

#include <errno.h>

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

	return rule && (rule->kind == SANDBOX_DEVICES || !strcmp(rule->path, path));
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
