// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/exec/ssh_args.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/array.h"

#define IGNORED	  "246AaCgKkMqvXxYyB:b:c:E:e:F:I:i:m:P:p:S:"
#define SEPARATOR " \t="

static bool refuse(struct ssh_args *a, const char *remedy, const char *fmt, const char *what)
{
	snprintf(a->error, sizeof(a->error), fmt, what);
	a->remedy = remedy;
	return false;
}

static bool check_user(struct ssh_args *a, const char *user)
{
	return !strcmp(user, "root") ||
	       refuse(a, "use runuser in the command", "commands run only as root, not as %s", user);
}

static bool is_unsupported(const char *key)
{
	static const char *const keys[] = {"DynamicForward", "LocalForward",  "ProxyCommand", "ProxyJump",
					   "RemoteCommand",  "RemoteForward", "SetEnv"};

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		if (!strcasecmp(key, keys[i]))
			return true;
	return false;
}

/* The text is KEY=VALUE or KEY VALUE, and Ansible puts the value in quotes. */
static bool take_setting(struct ssh_args *a, char *text)
{
	char *key = text + strspn(text, SEPARATOR), *end = key + strcspn(key, SEPARATOR);
	char *value = end + strspn(end, SEPARATOR "\"'");

	value[strcspn(value, "\"'")] = '\0';
	*end = '\0';
	if (!strcasecmp(key, "User"))
		return check_user(a, value);
	if (!strcasecmp(key, "HostName"))
		a->node = value;
	if (!strcasecmp(key, "StdinNull"))
		a->no_input = !strcasecmp(value, "yes");
	return !is_unsupported(key) || !strcasecmp(value, "none") ||
	       refuse(a, "omit it, or use ssh", "the option -o %s is unsupported", key);
}

static bool take_option(struct ssh_args *a, int option)
{
	const char letter[] = {(char)optopt, '\0'};

	switch (option) {
	case '?':
		return refuse(a, "see ssi-rsh --help", "the option -%s is unsupported", letter);
	case ':':
		return refuse(a, "see ssi-rsh --help", "the option -%s needs a value", letter);
	case 'l':
		return check_user(a, optarg);
	case 'o':
		return take_setting(a, optarg);
	case 'n':
		a->no_input = true;
		break;
	case 't':
	case 'T':
		a->terminal = option == 't';
		break;
	case 's':
		a->action = SSH_SUBSYSTEM;
		break;
	case 'G':
		a->action = SSH_CONFIG;
		break;
	case 'V':
		a->action = SSH_VERSION;
	}
	return true;
}

/* Parses the options after argv[0], and sets `words` to the rest. */
static bool take_options(struct ssh_args *a, int argc, char **argv)
{
	int option;

	optind = opterr = 0;
	while ((option = getopt(argc, argv, "+:Gl:no:sTtV" IGNORED)) != -1)
		if (!take_option(a, option))
			return false;
	a->words = argv + optind;
	return true;
}

bool ssh_args_parse(struct ssh_args *a, int argc, char **argv)
{
	char **host, *at;

	*a = (struct ssh_args){.action = SSH_COMMAND};
	if (!take_options(a, argc, argv))
		return false;
	host = a->words;
	if (!*host)
		return true;
	a->words++;
	/* Options may also follow the host, unless "--" precedes it. */
	if (strcmp(host[-1], "--") && !take_options(a, argc - (int)(host - argv), host))
		return false;
	at = strrchr(*host, '@');
	a->node = a->node ?: at ? at + 1 : *host;
	if (at)
		*at = '\0';
	return !at || check_user(a, *host);
}
