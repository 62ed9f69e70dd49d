// SPDX-License-Identifier: GPL-2.0
/* Prints `ssi-run --help` from the option table. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/proto/options/option_table.h"
#include "userland/run/app/options/opts_int.h"

#define TEXT_COLUMN 18
#define LINE_WIDTH  79

static void print_option(const struct run_option *option)
{
	int column = printf("  --%s%s%s", option->name, option->value ? " " : "", option->value ?: "");

	if (column + 2 > TEXT_COLUMN)
		column = LINE_WIDTH;
	for (const char *word = option->help; *word; word += strspn(word, " ")) {
		const int len = (int)strcspn(word, " ");

		if (column + 1 + len > LINE_WIDTH) {
			putchar('\n');
			column = 0;
		}
		column += printf("%*s%.*s", column < TEXT_COLUMN ? TEXT_COLUMN - column : 1, "", len, word);
		word += len;
	}
	putchar('\n');
}

void opts_print_help(void)
{
	fputs("Usage: ssi-run [OPTION]... [--] CMD [ARG]...\n"
	      "  or:  ssi-run [OPTION]... --image IMAGE [--] [ARG]...\n"
	      "Run CMD as a cluster application: a single instance that can be live-migrated.\n"
	      "\n"
	      "Example:\n"
	      "  ssi-run --detach --name cache --health tcp:6379 -- redis-server\n"
	      "For a program that the cluster keeps running, use `netctl service add`.\n",
	      stdout);
	each_run_option(option) {
		if (option->heading)
			printf("\n%s:\n", option->heading);
		if (option->help)
			print_option(option);
	}
	fputs("\n"
	      "Migrate the application with `netctl migrate NAME NODE`. ssi-run relays stdio\n"
	      "and signals to whichever node runs CMD.\n"
	      "\n"
	      "Exit status: that of CMD, or 124 if the name is taken, 125 if ssi-run failed,\n"
	      "126 if CMD cannot be executed, 127 if CMD was not found.\n",
	      stdout);
}
