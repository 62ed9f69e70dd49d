/* SPDX-License-Identifier: GPL-2.0 */
/* Colours, error messages and human-readable formats; see print.h. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/escape.h"
#include "userland/lib/util/text/guard.h"
#include "userland/lib/util/array.h"

static struct {
	const char *program;
	bool json, tty, colour;
	const char *file;
	int line;
	const char *(*amend)(int kind, const char *remedy);
} out = {.program = "netssi"};

static bool is_set(const char *variable)
{
	const char *value = getenv(variable);

	return value && *value && strcmp(value, "0");
}

static bool default_colour(void)
{
	const char *none = getenv("NO_COLOR"), *term = getenv("TERM");

	if (none && *none)
		return false;
	return is_set("CLICOLOR_FORCE") || (out.tty && !(term && !strcmp(term, "dumb")));
}

void print_init(const char *program, bool json)
{
	out.program = program;
	out.json = json;
	out.tty = isatty(STDOUT_FILENO);
	out.colour = default_colour();
}

bool print_colour(const char *when)
{
	bool always = !strcmp(when, "always"), automatic = !strcmp(when, "auto");

	out.colour = always || (automatic && default_colour());
	return always || automatic || !strcmp(when, "never");
}

bool print_is_tty(void)
{
	return out.tty;
}

int print_width(void)
{
	struct winsize w;

	return out.tty && ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) == 0 ? w.ws_col : 0;
}

const char *print_on(enum print_style style)
{
	static const char *const codes[] = {
		[PRINT_PLAIN] = "",	    [PRINT_BOLD] = "\033[1m",	 [PRINT_DIM] = "\033[2m",
		[PRINT_GREEN] = "\033[32m", [PRINT_YELLOW] = "\033[33m", [PRINT_RED] = "\033[31m",
		[PRINT_CYAN] = "\033[36m",
	};
	static char *own[ARRAY_SIZE(codes)];

	own[style] = own[style] ?: guard_own(codes[style]);
	return out.colour ? own[style] : "";
}

const char *print_off(enum print_style style)
{
	static char *own;

	own = own ?: guard_own("\033[0m");
	return out.colour && style != PRINT_PLAIN ? own : "";
}

static bool one_of(const char *word, const char *list)
{
	size_t len = strlen(word);
	const char *p;

	for (p = len ? strstr(list, word) : nullptr; p; p = strstr(p + 1, word))
		if ((p == list || p[-1] == ' ') && (p[len] == ' ' || !p[len]))
			return true;
	return false;
}

enum print_style print_state_style(const char *word)
{
	if (one_of(word, "up ok yes running owned pinned leader healthy flipped active"))
		return PRINT_GREEN;
	if (one_of(word, "dead fail error down fenced aborted no lost unreachable drop unavailable"))
		return PRINT_RED;
	if (one_of(word, "hold degraded joining starting moving prepared image-complete warn local left idle "
			 "away unheard failing syncing suspended restarting"))
		return PRINT_YELLOW;
	return PRINT_PLAIN;
}

void print_json(FILE *f, const json_t *value, bool pretty)
{
	/* JSON need not escape U+0080 to U+009F, which control a terminal. */
	const size_t escape = (f == stdout ? out.tty : isatty(fileno(f))) ? JSON_ENSURE_ASCII : 0;

	json_dumpf(value, f, (pretty ? JSON_INDENT(2) : JSON_COMPACT) | escape | JSON_REAL_PRECISION(8));
	fputc('\n', f);
}

void print_where(const char *file, int line)
{
	out.file = file;
	out.line = line;
}

void print_amend_next_error(const char *(*amend)(int kind, const char *remedy))
{
	out.amend = amend;
}

int print_error_of(int kind, int code, const char *remedy, const char *fmt, ...)
{
	_free_ char *text = nullptr, *placed = nullptr;
	va_list ap;

	va_start(ap, fmt);
	if (vasprintf(&text, fmt, ap) < 0)
		text = nullptr;
	va_end(ap);
	if (out.file && asprintf(&placed, "%s:%d: %s", out.file, out.line, text ?: "") >= 0) {
		free(text);
		text = take_ptr(placed);
	}
	if (out.amend && code == KIND_FAILED) {
		remedy = out.amend(kind ?: KIND_FAILED, remedy ?: "");
		out.amend = nullptr;
	}
	fflush(stdout);
	if (out.json) {
		json_t *error = json_pack("{s:o, s:i, s:o}", "error", jsonline_string(text ?: "", 65536),
					  "code", code, "remedy", jsonline_string(remedy ?: "", 65536));

		kind = kind ?: code > KIND_FAILED && code <= KIND_NO_NETD ? code : KIND_FAILED;
		print_json(stderr, error_set_kind(error, kind), false);
		json_decref(error);
	} else {
		_free_ char *cause = escape_text(text ?: "", "\t"), *advice = escape_text(remedy ?: "", "\t");

		fprintf(stderr, "%s: %s%s%s\n", out.program, cause, *advice ? "; " : "", advice);
	}
	return code;
}

int print_finish(int status, int failure)
{
	/* NFS reports write errors only when a descriptor is closed. */
	int err = fflush(stdout) || (close(dup(STDOUT_FILENO)) && errno != EBADF) ? errno : 0;

	if (!err && !ferror(stdout))
		return status;
	print_error(failure, "the output is incomplete; check its destination",
		    "cannot write to standard output%s%s", err ? ": " : "", err ? strerror(err) : "");
	return status ?: failure;
}

void print_age(const char *rfc3339, char *buf, size_t size)
{
	struct tm tm = {0};
	long long s;

	snprintf(buf, size, "-");
	if (!rfc3339 || !strptime(rfc3339, "%Y-%m-%dT%H:%M:%S", &tm))
		return;
	s = (long long)(time(nullptr) - timegm(&tm));
	if (s < 0)
		s = 0;
	if (s < 60)
		snprintf(buf, size, "%llds", s);
	else if (s < 3600)
		snprintf(buf, size, "%lldm %llds", s / 60, s % 60);
	else if (s < 86400)
		snprintf(buf, size, "%lldh %lldm", s / 3600, s / 60 % 60);
	else
		snprintf(buf, size, "%lldd %lldh", s / 86400, s / 3600 % 24);
}

void print_bytes(double bytes, char *buf, size_t size)
{
	static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
	size_t i = 0;

	while (bytes >= 1000 && i < 4) {
		bytes /= 1000;
		i++;
	}
	snprintf(buf, size, i ? "%.1f %s" : "%.0f %s", bytes, units[i]);
}
