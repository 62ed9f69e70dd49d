// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/system/run_parts.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/array.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

static bool is_set_aside(const char *name)
{
	static const char *const patterns[] = {".*",	   "*~",      "*.bak",	    "*.old",  "*.orig",
					       "*.dpkg-*", "*.ucf-*", "*.disabled", "README*"};

	for (size_t i = 0; i < ARRAY_SIZE(patterns); i++)
		if (!fnmatch(patterns[i], name, 0))
			return true;
	return false;
}

bool run_parts_accepts_name(const char *name)
{
	return *name && !name[strspn(name, NAME_CHARS)];
}

/* Returns NULL if run-parts runs the file. */
static const char *why_skipped(int dir, const char *name, const char **remedy)
{
	struct stat st;

	*remedy = "remove the link, or restore its target";
	if (fstatat(dir, name, &st, 0) < 0)
		return "it is a broken symbolic link";
	if (S_ISDIR(st.st_mode)) /* it may hold the programs' data */
		return nullptr;
	*remedy = "rename it, using only letters, digits, '_' and '-'";
	if (!run_parts_accepts_name(name))
		return "its name has a dot or another special character";
	*remedy = "run `chmod +x` on it, or append .disabled to its name";
	return st.st_mode & 0111 ? nullptr : "it is not executable";
}

const struct skipped_part *run_parts_skipped(const char *dir, struct skipped_part *out)
{
	DIR *d = opendir(dir);
	const struct dirent *e;
	const char *why = nullptr;

	if (!d)
		return nullptr;
	while (!why && (e = readdir(d)))
		why = is_set_aside(e->d_name) ? nullptr : why_skipped(dirfd(d), e->d_name, &out->remedy);
	if (why)
		snprintf(out->text, sizeof(out->text), "%s/%s is not run, because %s", dir, e->d_name, why);
	closedir(d);
	for (char *c = out->text; why && *c; c++) /* the text must be valid in JSON */
		if (*c < ' ' || *c > '~')
			*c = '?';
	return why ? out : nullptr;
}
