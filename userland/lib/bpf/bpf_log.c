// SPDX-License-Identifier: GPL-2.0
#include "bpf_log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <bpf/libbpf.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

static thread_local struct bpf_log kept;

void bpf_log_add(const char *text)
{
	const int size = sizeof(kept.text);
	char *all;
	int len = asprintf(&all, "%s%s", kept.text, text);

	if (len < 0)
		return;
	strcpy(kept.text, len < size ? all : strchrnul(all + len + 1 - size, '\n'));
	free(all);
}

static int keep(enum libbpf_print_level level, const char *format, va_list ap)
{
	_free_ char *message = nullptr;

	if (level != LIBBPF_WARN || vasprintf(&message, format, ap) < 0)
		return 0;
	if (getenv("NETSSI_LIBBPF"))
		fputs(message, stderr);
	bpf_log_add(message);
	return 0;
}

void bpf_log_begin(void)
{
	*kept.text = '\0';
	libbpf_set_print(keep);
}

const struct bpf_log *bpf_log_get(void)
{
	return &kept;
}

void bpf_log_report(const struct bpf_log *log)
{
	struct bpf_log copy = *log;
	char *rest;

	for (char *line = strtok_r(copy.text, "\n", &rest); line; line = strtok_r(nullptr, "\n", &rest))
		log_err("%s", line);
}
