/* SPDX-License-Identifier: GPL-2.0 */
/* The entry point of netctl: parse the command line and run the command. See netctl.h. */
#include <locale.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/advice.h"
#include "userland/tools/netctl.h"
#include "userland/lib/util/text/guard.h"

/* Detect -j before parsing, because it also sets the format of usage errors. */
static bool wants_json(int argc, char **argv)
{
	const bool starts = argc > 1 && (!strcmp(argv[1], "service") || !strcmp(argv[1], "run"));
	int i;

	for (i = 1; i < argc && strcmp(argv[i], "--"); i++)
		if (!strcmp(argv[i], "-j") || !strcmp(argv[i], "--json") ||
		    (!strcmp(argv[i], "-p") && !(starts && advice_is_publish(argv[i], argv[i + 1]))) ||
		    !strcmp(argv[i], "--pretty"))
			return true;
	return false;
}

static int run(int argc, char **argv)
{
	static struct netctl c;
	int r;

	if (argc > 1 && !strcmp(argv[1], "--complete"))
		return netctl_complete(argc - 2, (const char *const *)argv + 2);
	r = netctl_parse(&c, argc - 1, (const char *const *)argv + 1);
	if (r != EXIT_OK)
		return r;
	if (c.help) {
		if (c.group)
			netctl_help_group(c.group);
		else if (c.command)
			netctl_help_command(c.command);
		else
			netctl_help();
		return EXIT_OK;
	}
	advice_watch(&c);
	return c.command->run(&c) ?: netctl_pending_status();
}

int main(int argc, char **argv)
{
	netctl_reserve_stdio();
	setlocale(LC_CTYPE, "C.UTF-8"); /* the cells of tables are UTF-8 in every locale */
	signal(SIGPIPE, SIG_DFL);
	guard_streams();
	print_init("netctl", wants_json(argc, argv));
	return print_finish(run(argc, argv), EXIT_FAILED);
}
