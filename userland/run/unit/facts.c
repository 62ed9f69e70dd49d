// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/facts.h"

#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <openssl/evp.h>
#include <pwd.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/packaged.h"

#define FACTS_MAX 1000 /* the reply must fit in one message */
#define DEPTH_MAX 6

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
	EVP_DigestFinal(context, sum, NULL);
	EVP_MD_CTX_free(context);
	return json_sprintf("SHA-256 %02x%02x%02x%02x%02x%02x", sum[0], sum[1], sum[2], sum[3], sum[4],
			    sum[5]);
}

/* Adds a file, or the files below a directory except the backups of editors and dpkg. */
static void add_path(json_t *facts, const char *kind, const char *path, int depth)
{
	_cleanup_(globfree) glob_t below = {0};
	_fclose_ FILE *file = NULL;
	char pattern[PATH_MAX];
	struct stat st;

	if (!path || stat(path, &st) < 0 || json_object_size(facts) >= FACTS_MAX ||
	    (depth && (path[strlen(path) - 1] == '~' || strstr(path, ".dpkg-"))))
		return;
	if (S_ISREG(st.st_mode) && (file = fopen(path, "re")))
		add_fact(facts, kind, path, digest_of(file));
	snprintf(pattern, sizeof(pattern), "%s/*", path);
	if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX && glob(pattern, 0, NULL, &below) == 0)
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

json_t *unit_facts(json_t *properties, json_t *files)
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
	json_array_foreach(json_object_get(properties, "EnvironmentFiles"), i, item)
		add_path(facts, "file", json_string_value(json_array_get(item, 0)), 0);
	add_path(facts, "program", program, 0);
	add_commands(facts, json_object_get(properties, "ExecStartEx"));
	add_path(facts, "file", configuration, 0);
	json_array_foreach(json_object_get(properties, "ConfigurationDirectory"), i, item)
		add_in_etc(facts, json_string_value(item), "");
	return facts;
}
