// SPDX-License-Identifier: GPL-2.0
/* Asks debugfs which files have certain blocks. */
#include <locale.h>
#include <wchar.h>
#include <wctype.h>

#include "scan.h"

#define FIRST_INODE 11 /* the lower ones belong to the file system itself */
#define MORE	    ", ..."

/* DRBD's device caches the metadata of a mounted volume, but a survey must not let DRBD meet an unreadable block. */
static FILE *ask_debugfs(const struct volume_order *o, const char *command, const uint64_t *numbers, size_t n)
{
	_free_ char *text = nullptr;
	size_t size;
	FILE *f = must(open_memstream(&text, &size));

	fputs(command, f);
	for (size_t i = 0; i < n; i++)
		fprintf(f, " %llu", (unsigned long long)numbers[i]);
	fclose(f);
	if (o->step == VOLUME_SURVEY)
		return tool_output(WORDS("debugfs", "-D", "-c", "-n", "-R", text,
					 volume_run_file(o->number, "data").path));
	return tool_output(WORDS("debugfs", "-c", "-n", "-R", text, drbd_device(o->number).path));
}

/* Returns the text of the next line of the form NUMBER TAB TEXT, or NULL. */
static const char *next_answer(FILE *f)
{
	static char *line;
	static size_t size;

	while (getline(&line, &size, f) > 0) {
		const size_t digits = strspn(line, "0123456789");

		line[strcspn(line, "\n")] = '\0';
		if (digits && line[digits] == '\t')
			return line + digits + 1;
	}
	return nullptr;
}

/* Control characters and bytes that are not valid UTF-8 appear in octal. */
static void print_escaped(FILE *f, const char *text)
{
	for (size_t length; *text; text += length) {
		wchar_t c = 0;

		length = mbrtowc(&c, text, strlen(text), &(mbstate_t){0});
		if (length <= MB_CUR_MAX && iswprint((wint_t)c) && c != L'\\') {
			fwrite(text, 1, length, f);
		} else {
			fprintf(f, "\\%03o", (unsigned char)*text);
			length = 1;
		}
	}
}

/* Returns false if `text` is full. */
static bool add_name(const struct volume_order *o, char *text, const char *name)
{
	const size_t length = strlen(text);
	_free_ char *shown = nullptr;
	size_t size;
	FILE *f = must(open_memstream(&shown, &size));

	print_escaped(f, name);
	fclose(f);
	fprintf(stderr, "volume %s: a block that differs or is unreadable is in %s\n", o->name, shown);
	if (length + strlen(", ") + size + sizeof(MORE) > VOLUME_FILES_SIZE)
		return false;
	sprintf(text + length, "%s%s", length ? ", " : "", shown);
	return true;
}

static void add_inode(uint64_t *inodes, size_t *n, uint64_t inode)
{
	for (size_t i = 0; i < *n; i++)
		if (inodes[i] == inode)
			return;
	inodes[(*n)++] = inode;
}

void block_names(const struct volume_order *o, const uint64_t *blocks, size_t n, char text[VOLUME_FILES_SIZE])
{
	static const char content[] = "/" VOLUME_CONTENT "/";
	_fclose_ FILE *owners = ask_debugfs(o, "icheck", blocks, n), *paths = nullptr;
	bool has_others = false, is_complete = n < VERSIONS_MAX;
	uint64_t inodes[VERSIONS_MAX];
	const char *answer;
	size_t found = 0;

	setlocale(LC_CTYPE, "C.UTF-8");
	while (found < VERSIONS_MAX && (answer = next_answer(owners))) {
		const uint64_t inode = strtoull(answer, nullptr, 10);

		has_others |= inode < FIRST_INODE;
		if (inode >= FIRST_INODE)
			add_inode(inodes, &found, inode);
	}
	paths = found ? ask_debugfs(o, "ncheck", inodes, found) : nullptr;
	while (paths && (answer = next_answer(paths)))
		is_complete &= add_name(
			o, text, answer + (strncmp(answer, content, strlen(content)) ? 0 : strlen(content)));
	if (has_others || !*text)
		is_complete &= add_name(
			o, text, has_others ? "free space or metadata" : "files that debugfs cannot name");
	if (!is_complete)
		strcat(text, MORE);
}
