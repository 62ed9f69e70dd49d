// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/facts.h"

#include <fnmatch.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <openssl/evp.h>
#include <pwd.h>
#include <sys/stat.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/file_stamp.h"
#include "userland/lib/util/text/packaged.h"
#include "userland/run/unit/observe.h"

#define FACTS_MAX 1000 /* the reply must fit in one message */
#define DEPTH_MAX 6

#define CONFIGURATION "*.@(conf|cnf|cfg|ini|toml|yml|yaml|json|xml|properties)"

static json_t *inputs; /* NULL unless they are being recorded */

static void note_input(const char *path)
{
	if (inputs && path && !json_object_get(inputs, path))
		json_object_set_new(inputs, path, json_integer(file_stamp(path)));
}

/* A further match changes the directory that has the first wildcard. */
static void note_pattern(const char *pattern)
{
	const char *wildcard = pattern ? strpbrk(pattern, "*?[") : nullptr;
	const char *slash = wildcard ? memrchr(pattern, '/', (size_t)(wildcard - pattern)) : nullptr;
	_free_ char *dir = slash ? must(strndup(pattern, (size_t)(slash - pattern) + 1)) : nullptr;

	note_input(dir ?: pattern);
}

/* systemd finds other unit files only in a reload, which renews the last two paths. */
json_t *unit_record_inputs(void)
{
	static const char *const always[] = {"/etc/passwd", "/etc/group", "/run/systemd/generator",
					     "/run/systemd/systemd-units-load"};

	inputs = json_object();
	for (size_t i = 0; i < ARRAY_SIZE(always); i++)
		note_input(always[i]);
	return inputs;
}

void unit_note_inputs(json_t *paths)
{
	for (size_t i = 0; i < json_array_size(paths); i++)
		note_input(json_string_value(json_array_get(paths, i)));
}

static bool is_configuration(const char *path)
{
	return fnmatch("/etc/?*/?*", path, 0) == 0 ||
	       (fnmatch(CONFIGURATION, path, FNM_EXTMATCH) == 0 &&
		fnmatch("/@(run|tmp|proc|sys|var)/*", path, FNM_EXTMATCH));
}

static void add_fact(json_t *facts, const char *kind, const char *name, json_t *value)
{
	char key[PATH_MAX + 16];

	snprintf(key, sizeof(key), "%s %s", kind, name);
	json_object_set_new(facts, key, value);
}

static json_t *digest_of(FILE *file)
{
	EVP_MD_CTX *context = must(EVP_MD_CTX_new());
	unsigned char block[1 << 16], sum[EVP_MAX_MD_SIZE] = "";
	size_t n;

	EVP_DigestInit(context, EVP_sha256());
	while ((n = fread(block, 1, sizeof(block), file)))
		EVP_DigestUpdate(context, block, n);
	EVP_DigestFinal(context, sum, nullptr);
	EVP_MD_CTX_free(context);
	return json_sprintf("SHA-256 %02x%02x%02x%02x%02x%02x", sum[0], sum[1], sum[2], sum[3], sum[4],
			    sum[5]);
}

static void add_path(json_t *facts, const char *kind, const char *path, int depth);

/* Nearly every format names further files in a line such as "include PATH", where PATH may have wildcards. */
static void add_included(json_t *facts, FILE *file, int depth)
{
	json_auto_t *patterns = json_object();
	char line[PATH_MAX];
	const char *pattern;
	json_t *unused;

	rewind(file);
	while (fgets(line, sizeof(line), file))
		if (!strchr("#;", line[strspn(line, " \t")]) && strcasestr(line, "include"))
			unit_collect_paths(patterns, line);
	json_object_foreach(patterns, pattern, unused)
	{
		_cleanup_(globfree) glob_t found = {0};

		note_pattern(pattern);
		glob(pattern, 0, nullptr, &found);
		for (size_t i = 0; i < found.gl_pathc; i++)
			if (is_configuration(found.gl_pathv[i]))
				add_path(facts, "file", found.gl_pathv[i], depth + 1);
	}
}

/* Adds a file, or the files below a directory except the backups of editors and dpkg. */
static void add_path(json_t *facts, const char *kind, const char *path, int depth)
{
	_cleanup_(globfree) glob_t below = {0};
	_fclose_ FILE *file = nullptr;
	char pattern[PATH_MAX + 16];
	struct stat st;

	note_input(path);
	if (!path || stat(path, &st) < 0 || json_object_size(facts) >= FACTS_MAX ||
	    (depth && (path[strlen(path) - 1] == '~' || strstr(path, ".dpkg-"))))
		return;
	snprintf(pattern, sizeof(pattern), "%s %s", kind, path);
	if (S_ISREG(st.st_mode) && !json_object_get(facts, pattern) && (file = fopen(path, "re")))
		add_fact(facts, kind, path, digest_of(file));
	if (file && !strcmp(kind, "file") && depth < DEPTH_MAX)
		add_included(facts, file, depth);
	snprintf(pattern, sizeof(pattern), "%s/*", path);
	if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX && glob(pattern, 0, nullptr, &below) == 0)
		for (size_t i = 0; i < below.gl_pathc; i++)
			add_path(facts, kind, below.gl_pathv[i], depth + 1);
}

static void add_in_etc(json_t *facts, const char *name, const char *suffix)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "/etc/%s%s", name, suffix);
	if (*name)
		add_path(facts, "file", path, 0);
}

static void add_commands(json_t *facts, json_t *commands)
{
	const char *program, *word;
	json_t *words;

	for (size_t i = 0; json_unpack(json_array_get(commands, i), "[s o]", &program, &words) == 0; i++) {
		add_path(facts, "program", program, 0);
		add_in_etc(facts, basename(program), "");
		add_in_etc(facts, basename(program), ".conf");
		for (size_t k = 1; (word = json_string_value(json_array_get(words, k))); k++)
			if (!strncmp(strchrnul(word, '/'), "/etc/", strlen("/etc/")))
				add_in_etc(facts, strchr(word, '/') + strlen("/etc/"), "");
	}
}

static void add_group(json_t *facts, const char *name)
{
	const struct group *group = getgrnam(name);

	if (group)
		add_fact(facts, "group", name, json_sprintf("GID %u", group->gr_gid));
}

/* A main file such as /etc/php/fpm/php-fpm.conf has the others beside it. */
json_t *unit_configuration_paths(json_t *named, json_t *data)
{
	json_t *paths = json_array(), *unused;
	const char *path;

	json_object_foreach(named, path, unused)
	{
		if (fnmatch(CONFIGURATION, path, FNM_EXTMATCH) || !is_configuration(path) ||
		    unit_containing_dir(data, path))
			continue;
		if (fnmatch("/etc/!(default|sysconfig|ssl|pki)/*", path,
			    FNM_EXTMATCH | FNM_PATHNAME | FNM_LEADING_DIR) == 0)
			json_array_append_new(paths, json_stringn(path, (size_t)(strrchr(path, '/') - path)));
		else
			json_array_append_new(paths, json_string(path));
	}
	return paths;
}

json_t *unit_environment_facts(json_t *files)
{
	json_t *facts = json_object(), *item;
	size_t i;

	json_array_foreach(files, i, item)
	{
		_cleanup_(globfree) glob_t found = {0};
		const char *pattern = json_string_value(json_array_get(item, 0));

		note_pattern(pattern);
		glob(pattern, 0, nullptr, &found);
		for (size_t k = 0; k < found.gl_pathc; k++)
			add_path(facts, "file", found.gl_pathv[k], 0);
	}
	return facts;
}

/* A file in /run is written at each start, so only the service's node has the file. */
static void add_environment_files(json_t *facts, json_t *files)
{
	json_auto_t *found = unit_environment_facts(files);
	const char *key;
	json_t *digest;

	json_object_foreach(found, key, digest)
	{
		if (fnmatch("file ?(/var)/run/*", key, FNM_EXTMATCH))
			json_object_set(facts, key, digest);
	}
}

void unit_collect_configured(json_t *set, json_t *facts)
{
	char line[PATH_MAX];
	const char *key;
	json_t *unused;

	json_object_foreach(facts, key, unused)
	{
		_fclose_ FILE *file = fnmatch("file /!(*/systemd/*)", key, FNM_EXTMATCH)
					      ? nullptr
					      : fopen(strchr(key, '/'), "re");

		while (file && fgets(line, sizeof(line), file))
			if (!strchr("#;", line[strspn(line, " \t")]))
				unit_collect_paths(set, line);
	}
}

json_t *unit_facts(json_t *properties, json_t *files, json_t *paths)
{
	const char *id = field_text(properties, "Id");
	_free_ char *program = packaged_program(id), *configuration = packaged_configuration(id);
	const struct passwd *user = getpwnam(packaged_user(id) ?: field_text(properties, "User"));
	json_t *facts = json_object(), *item;
	size_t i;

	if (user)
		add_fact(facts, "user", user->pw_name,
			 json_sprintf("UID %u, GID %u", user->pw_uid, user->pw_gid));
	add_group(facts, field_text(properties, "Group"));
	json_array_foreach(json_object_get(properties, "SupplementaryGroups"), i, item)
		add_group(facts, json_string_value(item));
	json_array_foreach(files, i, item) add_path(facts, "file", json_string_value(item), 0);
	add_environment_files(facts, json_object_get(properties, "EnvironmentFiles"));
	json_array_foreach(paths, i, item) add_path(facts, "file", json_string_value(item), 0);
	add_path(facts, "program", program, 0);
	add_commands(facts, json_object_get(properties, "ExecStartEx"));
	add_path(facts, "file", configuration, 0);
	json_array_foreach(json_object_get(properties, "ConfigurationDirectory"), i, item)
		add_in_etc(facts, json_string_value(item), "");
	return facts;
}
