// SPDX-License-Identifier: GPL-2.0
/*
 * If the source ends in "/" or ".", rsync gives the destination directory the owner and mode of the source.
 * A push to /etc or /tmp must never do that, so such sources are passed to rsync in another form.
 */
#include "userland/tools/exec/copy.h"

#include <dirent.h>
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "userland/lib/appfiles/parents.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/tools/exec/channel.h"

/* ---- paths ---- */

enum form {
	FORM_NAME,	/* "a/b" is copied as b, also if it is a symbolic link */
	FORM_DIRECTORY, /* "a/b/" is copied as b, and a symbolic link is followed */
	FORM_ENTRIES,	/* ".", "a/.." and "/" have no name, so only their entries are copied */
};

/* Returns the last component of the path, and its length without trailing slashes. */
static const char *last_name(const char *path, int *len)
{
	const char *end = path + strlen(path), *name;

	while (end > path && end[-1] == '/')
		end--;
	for (name = end; name > path && name[-1] != '/'; name--)
		;
	*len = (int)(end - name);
	return name;
}

static enum form form_of(const char *path)
{
	int len;
	const char *name = last_name(path, &len);

	if (len <= 2 && !strncmp(name, "..", (size_t)len))
		return FORM_ENTRIES;
	return name[len] ? FORM_DIRECTORY : FORM_NAME;
}

/* Returns a path that rsync takes neither for an option nor for the name of a host or a daemon. */
static char *local_path(const char *path)
{
	return must_format("%s%s", *path == '/' ? "" : "./", path);
}

/* No shell expands a tilde on the node, but rsync starts in root's home directory there. */
static char *remote_path(const char *path)
{
	return *path == '~' && (!path[1] || path[1] == '/') ? must_format(".%s", path + 1) : local_path(path);
}

/* Turns "a/b/" into "a/./b/". With --relative, rsync keeps the part after the first "/./". */
static char *with_marked_name(char *path)
{
	const char *name;
	int len;

	for (char *dot; (dot = strstr(path, "/./"));)
		memmove(dot, dot + 2, strlen(dot + 2) + 1);
	name = last_name(path, &len);
	return must_format("%.*s./%s", (int)(name - path), path, name);
}

/* ---- commands ---- */

static void add(struct buffer *argv, const char *word)
{
	buffer_add(argv, &word, sizeof(word));
}

/* The directories that rsync creates above the copy are private if `is_private` is set. */
static struct buffer begin_command(bool is_private)
{
	static const char *const with_umask[] = {"sh", "-c", "umask 077; exec \"$@\"", "sh"};
	static const char *const words[] = {
		"rsync", "--archive", "--hard-links", "--acls", "--xattrs",
		/* Otherwise rsync 3.5 hangs if it cannot create the first of several hard links. */
		"--no-inc-recursive",
		/* Each node labels its own files. Any such rule replaces the default one for system.*. */
		"--filter=-x security.selinux", "--filter=-x system.*",
		/* Size and time miss a change within one second. An identical file keeps its inode. */
		"--checksum", "--secluded-args", "--mkpath", "--rsh=ssi-rsh"};
	struct buffer argv = {0};

	if (is_private)
		buffer_add(&argv, with_umask, sizeof(with_umask));
	buffer_add(&argv, words, sizeof(words));
	return argv;
}

static const char **end_command(struct buffer *argv, const char *source, const char *destination)
{
	add(argv, source);
	add(argv, destination);
	add(argv, nullptr);
	return (const char **)argv->data;
}

/* A directory without a name is copied as DIRECTORY/NODE. On the node, a parent may have kept the source private. */
const char **get_command(const char *node, const char *source, const char *directory)
{
	_free_ char *from = remote_path(source), *to = local_path(directory), *marked = nullptr;
	struct buffer argv = begin_command(true);

	if (form_of(from) == FORM_DIRECTORY) {
		add(&argv, "--relative");
		marked = with_marked_name(from);
	}
	return end_command(&argv, must_format("%s:%s", node, marked ?: from),
			   must_format("%s/%s/", to, node));
}

const char **push_command(const struct push *p, const char *node)
{
	_free_ char *from = local_path(p->source), *to = remote_path(p->destination);
	struct buffer argv = begin_command(false);

	if (form_of(from) == FORM_DIRECTORY) {
		add(&argv, "--relative");
	} else if (form_of(from) == FORM_ENTRIES) {
		add(&argv, "--recursive");
		add(&argv, "--from0");
		add(&argv, "--files-from=-");
	}
	/* Without the slash, rsync would rename a directory that is empty or a single entry. */
	return end_command(&argv,
			   form_of(from) == FORM_DIRECTORY ? with_marked_name(from) : must_format("%s", from),
			   must_format("%s:%s%s", node, to, p->directory ? "/" : ""));
}

/* ---- conflicts ---- */

/*
 * rsync deletes a file or a symbolic link, such as /lib, that is in the way of a directory. It also replaces
 * an empty directory or a link to a directory with a file. Like cp, netctl refuses such a copy. Following the
 * link instead would let its owner redirect root's files. Both ends of the test are shell scripts, because the
 * node may have another release.
 */

/* Prints the type letter and the relative path of each entry of the sources. rsync reports a missing source. */
#define LIST_SOURCES                                                               \
	"for source; do ("                                                         \
	"  path=${source%\"${source##*[!/]}\"}; name=${path##*/};"                 \
	"  case $name in ''|.|..) parent=$source name=. ;; *) parent=${path%/*}/ " \
	"name=${source#\"$parent\"} ;; esac;"                                      \
	"  cd -P \"$parent\" && find \"./$name\" -printf '%y%p\\0'"                \
	") 2>/dev/null; done"

/* Fails if such an entry conflicts with an entry of the directory $1. */
#define FIND_CONFLICT                                                                                       \
	"cd -P \"$1\" 2>/dev/null || exit 0; xargs -0 sh -c '"                                              \
	"for entry; do"                                                                                     \
	"  path=${entry#?./}; path=${path%\"${path##*[!/]}\"};"                                             \
	"  if [ -L \"$path\" ]; then"                                                                       \
	"    case $entry in l*) continue ;; d*) ;; *) [ -d \"$path\" ] || continue ;; esac;"                \
	"    what=\"the symbolic link\" remedy=\"copy to its target, $(readlink -m -- \"$path\"), or "      \
	"remove the link\";"                                                                                \
	"  elif [ -d \"$path\" ]; then"                                                                     \
	"    case $entry in d*) continue ;; esac; what=\"the directory\";"                                  \
	"  elif [ -e \"$path\" ]; then"                                                                     \
	"    case $entry in d*) ;; *) continue ;; esac; what=\"the file\";"                                 \
	"  else continue; fi;"                                                                              \
	"  printf \"nothing was copied, because %s %s would be replaced with another type of file; %s\\n\"" \
	"    \"$what\" \"${PWD%/}/$path\" \"${remedy:-remove or rename it first}\" >&2;"                    \
	"  exit 1;"                                                                                         \
	"done' sh || exit 1"

/* Returns the text as one word of a shell. */
static char *quoted(const char *word)
{
	struct buffer b = {0};

	buffer_add(&b, "'", 1);
	for (; *word; word++)
		buffer_add(&b, *word == '\'' ? "'\\''" : word, *word == '\'' ? 4 : 1);
	buffer_add(&b, "'", 2);
	return b.data;
}

/* Returns a shell command that runs the script with one argument. */
static char *script_command(const char *script, const char *argument)
{
	_free_ char *code = quoted(script), *word = quoted(argument);

	return must_format("sh -c %s sh %s", code, word);
}

static char *remote_script_command(const char *node, const char *script, const char *argument)
{
	_free_ char *command = script_command(script, argument);
	_free_ char *name = quoted(node), *word = quoted(command);

	return must_format("ssi-rsh %s %s", name, word);
}

static const char **shell_command(const char *line)
{
	struct buffer argv = {0};

	add(&argv, "sh");
	return end_command(&argv, "-c", line);
}

/* Returns the absolute path without its trailing slashes, or NULL. */
static char *trimmed(const char *path)
{
	int len;
	const char *name = last_name(path, &len);

	return *path == '/' && len ? must_format("%.*s", (int)(name - path) + len, path) : nullptr;
}

/*
 * Returns the description of the source's parents, if they keep it private and the copy gets the same path. Otherwise
 * returns NULL, because whoever names another destination has chosen its readers.
 */
static char *private_parents(const struct push *p)
{
	const bool is_entries = form_of(p->source) == FORM_ENTRIES;
	_free_ char *from = is_entries ? nullptr : trimmed(p->source), *to = trimmed(p->destination),
		    *path = nullptr;
	json_auto_t *description = nullptr;

	from = from ?: realpath(p->source, nullptr);
	if (!from || !to)
		return nullptr;
	path = must_format("%s%s", to, is_entries ? "" : strrchr(from, '/'));
	if (strcmp(from, path) && (p->directory || strcmp(from, to)))
		return nullptr;
	free(path);
	path = must_format("%s%s", from, is_entries ? "/" : "");
	description = parents_describe(path);
	return parents_needed_barrier(description) ? json_dumps(description, JSON_COMPACT) : nullptr;
}

int push_provide_parents(const char *text)
{
	json_auto_t *description = json_loads(text, 0, nullptr);
	char reason[PARENTS_TEXT_MAX], remedy[PARENTS_TEXT_MAX];
	int err;

	if (parents_admit_more(description, nullptr, reason, remedy)) {
		printf("nothing was copied: %s; %s\n", reason, remedy);
		return 1;
	}
	err = parents_create(description);
	if (err)
		printf("nothing was copied: cannot create the parent directories: %s; create them on the "
		       "node\n",
		       strerror(-err));
	return err != 0;
}

/* COMPAT(0.6): its ssi-rsh rejects the option with status 255. */
#define PROVIDE_PARENTS "ssi-rsh " PUSH_PARENTS_OPTION " \"$1\" >&2 2>/dev/null; [ $? != 1 ]"

const char **push_check_command(const struct push *p, const char *node)
{
	_free_ char *from = local_path(p->source), *to = remote_path(p->destination);
	_free_ char *list = script_command(LIST_SOURCES, from);
	_free_ char *find = remote_script_command(node, FIND_CONFLICT, to);
	_free_ char *parents = private_parents(p);
	_free_ char *provide = parents ? remote_script_command(node, PROVIDE_PARENTS, parents) : nullptr;

	return shell_command(must_format("%s | %s && %s", list, find, provide ?: ":"));
}

/* Like rsync, the node expands wildcards unless nothing matches. */
const char **get_check_command(const char *node, const char *source, const char *directory)
{
	_free_ char *from = remote_path(source), *top = local_path(directory),
		    *to = must_format("%s/%s", top, node);
	_free_ char *list = remote_script_command(node, "IFS=; set -- $1; " LIST_SOURCES, from);
	_free_ char *find = script_command(FIND_CONFLICT, to);

	return access(to, F_OK) < 0 ? nullptr : shell_command(must_format("%s | %s", list, find));
}

/* ---- the source of a push ---- */

/* Returns a file or -errno. The leading slash keeps rsync from taking "#name" for a comment. */
static int list_entries(const char *path)
{
	_close_ int list = memfd_create("entries", MFD_CLOEXEC);
	DIR *dir = list < 0 ? nullptr : opendir(path);
	const struct dirent *e;
	int err;

	if (!dir)
		return -errno;
	for (errno = 0; (e = readdir(dir)); errno = 0)
		if (form_of(e->d_name) == FORM_NAME && dprintf(list, "/%s%c", e->d_name, 0) < 0)
			break;
	err = -errno;
	closedir(dir);
	return err ?: take_fd(list);
}

int push_prepare(struct push *p, const char *source, const char *destination)
{
	struct stat st;

	if (lstat(source, &st) < 0)
		return -errno;
	*p = (struct push){source, destination, S_ISDIR(st.st_mode), -1};
	if (form_of(source) != FORM_ENTRIES)
		return 0;
	p->entries = list_entries(source);
	return p->entries < 0 ? p->entries : 0;
}

static bool is_same_file(const char *a, const char *b)
{
	struct stat x, y;

	return !lstat(a, &x) && !lstat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* rsync would replace a file that changes meanwhile, and its writer would continue in the deleted one. */
bool push_is_in_place(const struct push *p)
{
	const struct passwd *root = getpwuid(0);
	_free_ char *path = remote_path(p->destination);
	_free_ char *to = must_format("%s/%s", *path != '/' && root ? root->pw_dir : "", path),
		    *inside = nullptr;
	int len;
	const char *name = last_name(p->source, &len);

	inside = must_format("%s/%s", to, form_of(p->source) == FORM_ENTRIES ? "." : name);
	return is_same_file(p->source, inside) || (!p->directory && is_same_file(p->source, to));
}
