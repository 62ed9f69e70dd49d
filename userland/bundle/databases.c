// SPDX-License-Identifier: GPL-2.0
/* Overrides /etc/nsswitch.conf, so that the bundle's glibc loads none of the host's modules. */
#include <nss.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

/* The files are the fallback for a host without getent. */
#define THROUGH_GETENT "netssi [NOTFOUND=return] files"

/* Returns true if an entry in the database's file in /etc is also the host's answer. */
static bool prefers_files(const char *database)
{
	_fclose_ FILE *f = fopen("/etc/nsswitch.conf", "re");
	_free_ char *line = nullptr;
	bool prefers = false;
	size_t size = 0;

	while (f && getline(&line, &size, f) > 0) {
		char name[16], first[16], next = '\0';

		if (sscanf(line, " %15[a-z] : %15s %c", name, first, &next) >= 2 && !strcmp(name, database))
			prefers = !strcmp(first, "files") && next != '[';
	}
	return prefers;
}

/* Most lookups are for local users, and should not cost a process. */
static void select_for_accounts(const char *database)
{
	__nss_configure_lookup(database, prefers_files(database) ? "files netssi" : THROUGH_GETENT);
}

__attribute__((constructor)) static void select_services(void)
{
	static const char *const others[] = {"aliases",	  "ethers",    "gshadow", "netgroup", "networks",
					     "protocols", "publickey", "rpc",	  "services", "shadow"};

	select_for_accounts("passwd");
	select_for_accounts("group");
	__nss_configure_lookup("initgroups", THROUGH_GETENT);
	__nss_configure_lookup("hosts", THROUGH_GETENT);
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		__nss_configure_lookup(others[i], "files");
}
