// SPDX-License-Identifier: GPL-2.0
/* Parsers for the per-process files in /proc; proc(5) describes the formats. */
#include "userland/lib/kernel/procfs.h"

#include <stdlib.h>
#include <string.h>

struct procfs procfs_open(pid_t pid, const char *name)
{
	char path[96];

	if (pid)
		snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	else
		snprintf(path, sizeof(path), "/proc/self/%s", name);
	return (struct procfs){.file = fopen(path, "re")};
}

void procfs_close(struct procfs *p)
{
	if (p->file)
		fclose(p->file);
	free(p->line);
	*p = (struct procfs){0};
}

bool procfs_next_line(struct procfs *p)
{
	ssize_t len = p->file ? getline(&p->line, &p->size, p->file) : -1;

	if (len > 0 && p->line[len - 1] == '\n')
		p->line[len - 1] = '\0';
	return len > 0;
}

/* Returns the text after a number and its separator, or NULL. `text` may be NULL. */
static char *parse_field(char *text, unsigned int base, char separator, uint64_t *value)
{
	const char *first = text;

	for (*value = 0; text; text++) {
		if (*text >= '0' && *text <= '9')
			*value = *value * base + (uint64_t)(*text - '0');
		else if (base == 16 && *text >= 'a' && *text <= 'f')
			*value = *value * base + (uint64_t)(*text - 'a' + 10);
		else
			break;
	}
	return text == first || (*text && *text != '\n' && *text != separator) ? nullptr
									       : text + (*text != '\0');
}

/* A migration parses hundreds of lines for each process, and sscanf() takes as long as the kernel needs to write them. */
bool procfs_parse_map(char *line, struct procfs_map *map)
{
	const size_t letters = sizeof(map->perms) - 1;
	uint64_t major_nr, minor_nr, inode;
	char *at;

	*map = (struct procfs_map){0};
	at = parse_field(parse_field(line, 16, '-', &map->start), 16, ' ', &map->end);
	if (!at || strcspn(at, " ") != letters || !at[letters])
		return false;
	memcpy(map->perms, at, letters);
	at = parse_field(at + letters + 1, 16, ' ', &map->offset);
	at = parse_field(parse_field(at, 16, ':', &major_nr), 16, ' ', &minor_nr);
	at = parse_field(at, 10, ' ', &inode);
	if (!at)
		return false;
	map->device = (unsigned int)(major_nr << 20 | minor_nr);
	map->inode = inode;
	map->path = at + strspn(at, " \n");
	return true;
}

bool procfs_next_map(struct procfs *p, struct procfs_map *map)
{
	while (procfs_next_line(p))
		if (procfs_parse_map(p->line, map))
			return true;
	return false;
}

/* The kernel writes space, tab, newline and backslash as a backslash and three octal digits. */
static char *unescape(char *path)
{
	char *to = path;

	for (const char *from = path; *from; to++) {
		if (*from == '\\' && strspn(from + 1, "01234567") >= 3) {
			*to = (char)((from[1] - '0') << 6 | (from[2] - '0') << 3 | (from[3] - '0'));
			from += 4;
		} else {
			*to = *from++;
		}
	}
	*to = '\0';
	return path;
}

bool procfs_parse_mount(char *line, struct procfs_mount *mount)
{
	enum { ID, PARENT, DEVICE, ROOT, PATH, OPTIONS, FIELDS };
	char *field[FIELDS], *rest = line, *word;
	unsigned int major_nr, minor_nr;

	for (int i = 0; i < FIELDS; i++)
		if (!(field[i] = strsep(&rest, " ")))
			return false;
	/* A variable number of optional fields ends with "-". */
	while ((word = strsep(&rest, " ")) && strcmp(word, "-") != 0)
		;
	if (!rest || sscanf(field[DEVICE], "%u:%u", &major_nr, &minor_nr) != 2)
		return false;
	*mount = (struct procfs_mount){
		.id = (int)strtol(field[ID], nullptr, 10),
		.device = major_nr << 20 | minor_nr,
		.root = unescape(field[ROOT]),
		.path = unescape(field[PATH]),
		.options = field[OPTIONS],
		.type = strsep(&rest, " "),
	};
	return true;
}

bool procfs_next_mount(struct procfs *p, struct procfs_mount *mount)
{
	while (procfs_next_line(p))
		if (procfs_parse_mount(p->line, mount))
			return true;
	return false;
}

unsigned int procfs_mount_device(pid_t pid, uint64_t id)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;

	while (procfs_next_mount(&mounts, &mount))
		if ((uint64_t)mount.id == id)
			return mount.device;
	return 0;
}

bool procfs_parse_stat(const char *text, struct procfs_stat *out)
{
	/* Field numbers as in proc_pid_stat(5). */
	enum { PPID = 4, UTIME = 14, STIME, THREADS = 20, STARTTIME = 22, RSS = 24, START_DATA = 45 };
	/* The command name can contain any character, so it ends at the last parenthesis. */
	const char *begin = strchr(text, '('), *end = strrchr(text, ')');
	uint64_t field[START_DATA + 1] = {0};
	char *at;

	*out = (struct procfs_stat){.state = 'X'};
	if (!begin || !end || end < begin || end[1] != ' ' || !end[2])
		return false;
	snprintf(out->comm, sizeof(out->comm), "%.*s", (int)(end - begin - 1), begin + 1);
	out->state = end[2];
	at = (char *)end + 3;
	for (int i = PPID; i <= START_DATA; i++)
		field[i] = strtoull(at, &at, 10);
	out->parent = (pid_t)field[PPID];
	out->user_ticks = field[UTIME];
	out->system_ticks = field[STIME];
	out->threads = (unsigned int)field[THREADS];
	out->start_ticks = field[STARTTIME];
	out->resident_pages = field[RSS];
	out->start_data = field[START_DATA];
	return true;
}

struct procfs_stat procfs_stat(pid_t pid)
{
	_procfs_ struct procfs p = procfs_open(pid, "stat");
	struct procfs_stat out;
	/* Not read as a line, because the command name can contain a newline. */
	char text[2048];

	text[p.file ? fread(text, 1, sizeof(text) - 1, p.file) : 0] = '\0';
	procfs_parse_stat(text, &out);
	return out;
}

static int64_t number_in_column(const char *text, int column, int64_t missing)
{
	int64_t last = missing;
	char *end;

	for (int i = 0;; i++, text = end) {
		int64_t value = strtoll(text, &end, 10);

		if (end == text)
			return column == PROCFS_LAST_COLUMN ? last : missing;
		if (i == column)
			return value;
		last = value;
	}
}

int64_t procfs_status(pid_t pid, const char *key, int column, int64_t missing)
{
	_procfs_ struct procfs p = procfs_open(pid, "status");
	size_t len = strlen(key);

	while (procfs_next_line(&p))
		if (strncmp(p.line, key, len) == 0 && p.line[len] == ':')
			return number_in_column(p.line + len + 1, column, missing);
	return missing;
}

static rlim_t limit_from_word(const char *word)
{
	return strcmp(word, "unlimited") ? strtoull(word, nullptr, 10) : RLIM_INFINITY;
}

/* After a heading, the file has a line for each resource, which begins with a name of 26 characters. */
static bool read_limit(pid_t pid, int resource, struct rlimit *out)
{
	_procfs_ struct procfs p = procfs_open(pid, "limits");
	char soft[24], hard[24];

	for (int line = -1; procfs_next_line(&p); line++) {
		if (line == resource && sscanf(p.line, "%*26c %23s %23s", soft, hard) == 2) {
			*out = (struct rlimit){limit_from_word(soft), limit_from_word(hard)};
			return true;
		}
	}
	return false;
}

bool procfs_limit(pid_t pid, int resource, struct rlimit *out)
{
	return prlimit(pid, resource, nullptr, out) == 0 || read_limit(pid, resource, out);
}
