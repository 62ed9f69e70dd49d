// SPDX-License-Identifier: GPL-2.0
/*
 * The NSS module "demo", which works only with the host's glibc. It knows the user remote, the large group
 * crowd, and the host first.demo.
 */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <grp.h>
#include <netdb.h>
#include <nss.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define REMOTE	4321
#define CROWD	5000
#define MEMBERS 3000

NSS_DECLARE_MODULE_FUNCTIONS(demo)

__attribute__((constructor)) static void refuse_bundle(void)
{
	Dl_info libc;

	if (dladdr(stderr, &libc) && !strstr(libc.dli_fname, "/netssi/"))
		return;
	fputs("a bundled program has loaded a library of the host\n", stderr);
	_exit(99);
}

enum nss_status _nss_demo_getpwuid_r(uid_t uid, struct passwd *pw, char *buf, size_t len, int *err)
{
	if (uid != REMOTE)
		return NSS_STATUS_NOTFOUND;
	*pw = (struct passwd){"remote", "x", REMOTE, REMOTE, "", "/home/remote", "/bin/sh"};
	return NSS_STATUS_SUCCESS;
}

enum nss_status _nss_demo_getpwnam_r(const char *name, struct passwd *pw, char *buf, size_t len, int *err)
{
	return _nss_demo_getpwuid_r(strcmp(name, "remote") ? 0 : REMOTE, pw, buf, len, err);
}

enum nss_status _nss_demo_getgrnam_r(const char *name, struct group *gr, char *buf, size_t len, int *err)
{
	static char *members[MEMBERS + 1];

	if (strcmp(name, "crowd"))
		return NSS_STATUS_NOTFOUND;
	for (int i = 0; i < MEMBERS; i++)
		members[i] = "remote";
	*gr = (struct group){"crowd", "x", CROWD, members};
	return NSS_STATUS_SUCCESS;
}

/* glibc's list has room for more than the few groups before this one. */
enum nss_status _nss_demo_initgroups_dyn(const char *user, gid_t primary, long *used, long *size,
					 gid_t **groups, long limit, int *err)
{
	if (strcmp(user, "remote") || *used == *size)
		return NSS_STATUS_NOTFOUND;
	(*groups)[(*used)++] = CROWD;
	return NSS_STATUS_SUCCESS;
}

enum nss_status _nss_demo_gethostbyname2_r(const char *name, int family, struct hostent *host, char *buf,
					   size_t len, int *err, int *h_err)
{
	static struct in_addr address;
	static char *list[] = {(char *)&address, NULL};

	*h_err = HOST_NOT_FOUND;
	if (strcmp(name, "first.demo") || family != AF_INET)
		return NSS_STATUS_NOTFOUND;
	inet_aton("10.77.0.1", &address);
	*host = (struct hostent){"first.demo", list + 1, AF_INET, sizeof(address), list};
	return NSS_STATUS_SUCCESS;
}
