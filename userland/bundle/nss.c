// SPDX-License-Identifier: GPL-2.0
/* The functions of the name service "netssi", as glibc's <nss.h> defines them. */
#include <arpa/inet.h>
#include <errno.h>
#include <grp.h>
#include <netdb.h>
#include <nss.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "userland/bundle/getent.h"
#include "userland/lib/util/cleanup.h"

#define ADDRESSES_MAX 16

#pragma GCC visibility push(default)
nss_getpwnam_r _nss_netssi_getpwnam_r;
nss_getpwuid_r _nss_netssi_getpwuid_r;
nss_getgrnam_r _nss_netssi_getgrnam_r;
nss_getgrgid_r _nss_netssi_getgrgid_r;
nss_initgroups_dyn _nss_netssi_initgroups_dyn;
nss_gethostbyname2_r _nss_netssi_gethostbyname2_r;
#pragma GCC visibility pop

/* Converts 0 or an errno. After ERANGE, glibc calls again with a larger buffer. */
static enum nss_status status_of(int err, int *errnop)
{
	if (!err)
		return NSS_STATUS_SUCCESS;
	*errnop = err;
	return err == ENOENT ? NSS_STATUS_NOTFOUND : err == ERANGE ? NSS_STATUS_TRYAGAIN : NSS_STATUS_UNAVAIL;
}

/* ---- users and groups ---- */

/* Fills either `pw` or `gr`. Returns 0 or an errno. */
static int find_account(const char *key, struct passwd *pw, struct group *gr, char *buf, size_t len)
{
	_free_ char *output = getent_query(pw ? "passwd" : "group", key);
	_fclose_ FILE *f = output && *output ? fmemopen(output, strlen(output), "r") : nullptr;

	if (!f)
		return output && !*output ? ENOENT : EIO;
	return pw ? fgetpwent_r(f, pw, buf, len, &pw) : fgetgrent_r(f, gr, buf, len, &gr);
}

/* getent takes a number for an ID. Other names may come back in another spelling, such as DOMAIN\user. */
static int find_by_name(const char *name, struct passwd *pw, struct group *gr, char *buf, size_t len)
{
	int err = find_account(name, pw, gr, buf, len);
	char *end;

	strtoul(name, &end, 10);
	return !err && !*end && strcmp(name, pw ? pw->pw_name : gr->gr_name) ? ENOENT : err;
}

static int find_by_id(unsigned int id, struct passwd *pw, struct group *gr, char *buf, size_t len)
{
	char key[16];

	snprintf(key, sizeof(key), "%u", id);
	return find_account(key, pw, gr, buf, len);
}

enum nss_status _nss_netssi_getpwnam_r(const char *name, struct passwd *pw, char *buf, size_t len,
				       int *errnop)
{
	return status_of(find_by_name(name, pw, nullptr, buf, len), errnop);
}

enum nss_status _nss_netssi_getpwuid_r(uid_t uid, struct passwd *pw, char *buf, size_t len, int *errnop)
{
	return status_of(find_by_id(uid, pw, nullptr, buf, len), errnop);
}

enum nss_status _nss_netssi_getgrnam_r(const char *name, struct group *gr, char *buf, size_t len, int *errnop)
{
	return status_of(find_by_name(name, nullptr, gr, buf, len), errnop);
}

enum nss_status _nss_netssi_getgrgid_r(gid_t gid, struct group *gr, char *buf, size_t len, int *errnop)
{
	return status_of(find_by_id(gid, nullptr, gr, buf, len), errnop);
}

static bool grow_groups(gid_t **groups, long *size)
{
	gid_t *larger = reallocarray(*groups, (size_t)*size * 2 + 1, sizeof(gid_t));

	if (!larger)
		return false;
	*groups = larger;
	*size = *size * 2 + 1;
	return true;
}

/* The output is the user's name, followed by the GIDs. A positive `limit` restricts their number. */
enum nss_status _nss_netssi_initgroups_dyn(const char *user, gid_t primary, long *used, long *size,
					   gid_t **groups, long limit, int *errnop)
{
	_free_ char *output = getent_query("initgroups", user);
	char *end;

	if (!output || strncmp(output, user, strlen(user)))
		return status_of(EIO, errnop);
	for (char *at = output + strlen(user); limit <= 0 || *used < limit; at = end) {
		const gid_t gid = (gid_t)strtoul(at, &end, 10);

		if (end == at)
			break;
		if (*used == *size && !grow_groups(groups, size))
			return status_of(ENOMEM, errnop);
		if (gid != primary)
			(*groups)[(*used)++] = gid;
	}
	return NSS_STATUS_SUCCESS;
}

/* ---- hosts ---- */

struct host_data {
	char *aliases[1], *list[ADDRESSES_MAX + 1];
	struct in6_addr addresses[ADDRESSES_MAX];
	char name[];
};

/* The output has a line "ADDRESS TYPE [NAME]" for each address and socket type. Returns 0 or an errno. */
static int parse_addresses(char *output, int family, struct host_data *data)
{
	size_t n = 0;

	for (char *line; n < ADDRESSES_MAX && (line = strsep(&output, "\n"));) {
		const char *address = strsep(&line, " ");

		if (!line || !strstr(line, "STREAM") || inet_pton(family, address, &data->addresses[n]) != 1)
			continue;
		data->list[n] = (char *)&data->addresses[n];
		n++;
	}
	return n ? 0 : ENOENT;
}

static int find_host(const char *name, int family, struct hostent *host, char *buf, size_t len)
{
	const size_t padding = -(uintptr_t)buf % alignof(struct host_data);
	_free_ char *output = getent_query("ahosts", name);
	struct host_data *data;

	if (!output)
		return EIO;
	if (len <= padding + sizeof(*data) + strlen(name))
		return ERANGE;
	data = memset(buf + padding, 0, sizeof(*data));
	*host = (struct hostent){strcpy(data->name, name), data->aliases, family,
				 family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr),
				 data->list};
	return parse_addresses(output, family, data);
}

enum nss_status _nss_netssi_gethostbyname2_r(const char *name, int family, struct hostent *host, char *buf,
					     size_t len, int *errnop, int *h_errnop)
{
	int err = find_host(name, family, host, buf, len);

	*h_errnop = !err ? NETDB_SUCCESS : err == ENOENT ? HOST_NOT_FOUND : NETDB_INTERNAL;
	return status_of(err, errnop);
}
