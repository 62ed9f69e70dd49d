// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/text/packaged.h"

#include <limits.h>
#include <pwd.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

struct package {
	const char *unit, *data, *configuration;
	const char *file, *key; /* the setting that moves the data, in the directory of the configuration */
	const char *program, *user;
};

/* Debian and Ubuntu come first. */
static const struct package packages[] = {
	{"redis-server.service", "/var/lib/redis", "/etc/redis", "redis.conf", "dir"},
	{"valkey-server.service", "/var/lib/valkey", "/etc/valkey", "valkey.conf", "dir"},
	{"mariadb.service", "/var/lib/mysql", "/etc/mysql", "mariadb.conf.d/50-server.cnf", "datadir"},
	{"nginx.service", .user = "www-data"},
	{"apache2.service", .configuration = "/etc/apache2", .program = "/usr/sbin/apache2",
	 .user = "www-data"},
	{"mosquitto.service", "/var/lib/mosquitto", "/etc/mosquitto", "mosquitto.conf",
	 "persistence_location"},
	{"etcd.service", "/var/lib/etcd"},
	{"prometheus.service", "/var/lib/prometheus"},
	{"mysql.service", "/var/lib/mysql", "/etc/mysql", "mysql.conf.d/mysqld.cnf", "datadir"},
	/* The RHEL family */
	{"redis.service", "/var/lib/redis", "/etc/redis", "redis.conf", "dir"},
	{"valkey.service", "/var/lib/valkey", "/etc/valkey", "valkey.conf", "dir"},
	{"mariadb.service", "/var/lib/mysql", "/etc/my.cnf.d", "mariadb-server.cnf", "datadir"},
	{"mysqld.service", "/var/lib/mysql", "/etc/my.cnf.d", "mysql-server.cnf", "datadir"},
	{"nginx.service", .user = "nginx"},
	{"httpd.service", .configuration = "/etc/httpd/conf", .user = "apache"},
};

static bool is_present(const struct package *p)
{
	return (!p->configuration || access(p->configuration, F_OK) == 0) && (!p->user || getpwnam(p->user));
}

static struct package find(const char *unit)
{
	static char data[PATH_MAX], configuration[PATH_MAX], program[PATH_MAX];
	const char *suffix = strrchr(unit, '.');
	const struct package *found = nullptr;
	char version[32];
	int at = 0;

	for (size_t i = 0; i < ARRAY_SIZE(packages); i++)
		if (!strcmp(unit, packages[i].unit) &&
		    (!found || (!is_present(found) && is_present(&packages[i]))))
			found = &packages[i];
	if (found)
		return *found;
	if (sscanf(unit, "postgresql@%31[0-9.]-%n", version, &at) != 1 || !at || suffix <= unit + at)
		return (struct package){0};
	snprintf(data, sizeof(data), "/var/lib/postgresql/%s/%.*s", version, (int)(suffix - unit - at),
		 unit + at);
	snprintf(configuration, sizeof(configuration), "/etc/%.512s", data + strlen("/var/lib/"));
	snprintf(program, sizeof(program), "/usr/lib/postgresql/%s/bin/postgres", version);
	return (struct package){unit,	 data,	    configuration, "postgresql.conf", "data_directory",
				program, "postgres"};
}

static char *copy(const char *text)
{
	return text ? strdup(text) : nullptr;
}

char *packaged_data(const char *unit, const char *pgdata)
{
	const struct package p = find(unit);
	bool has_pgdata = *pgdata == '/' && !strncmp(unit, "postgresql", strlen("postgresql"));
	char *data = copy(has_pgdata ? pgdata : p.data), path[2 * PATH_MAX];
	_fclose_ FILE *file = nullptr;
	_free_ char *line = nullptr;
	size_t size = 0;

	if (!p.file)
		return data;
	snprintf(path, sizeof(path), "%s/%s", p.configuration, p.file);
	file = fopen(path, "re");
	while (file && getline(&line, &size, file) > 0) {
		const char *key = line + strspn(line, " \t");
		size_t len = strcspn(key, " \t=");
		const char *value = key + len + strspn(key + len, " \t='\"");

		if (len != strlen(p.key) || strncmp(key, p.key, len) || *value != '/')
			continue;
		free(data);
		data = strndup(value, strcspn(value, strchr("'\"", value[-1]) ? "'\"" : " \t\r\n"));
	}
	return data;
}

char *packaged_configuration(const char *unit)
{
	return copy(find(unit).configuration);
}

char *packaged_program(const char *unit)
{
	return copy(find(unit).program);
}

const char *packaged_user(const char *unit)
{
	return find(unit).user;
}
