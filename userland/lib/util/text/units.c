// SPDX-License-Identifier: GPL-2.0
/* Uses integer arithmetic, so that the result is exact and independent of the locale; see units.h. */
#include "userland/lib/util/text/units.h"

#include <ctype.h>
#include <string.h>

#include "userland/lib/util/array.h"

#define BLANKS	   " \t"
#define DIGITS_MAX 18 /* so that the digits fit into 63 bits */

/* The number is digits / divisor. */
struct term {
	int64_t digits, divisor;
	char unit[16]; /* in lower case */
	bool capital_m;
};

/* Reads a number and its unit, and returns the text after them, or NULL. */
static const char *read_term(const char *at, struct term *t)
{
	size_t n_digits = 0, len = 0;
	bool fraction = false;

	*t = (struct term){.divisor = 1};
	for (at += strspn(at, BLANKS); isdigit((unsigned char)*at) || (*at == '.' && !fraction); at++) {
		if (*at == '.') {
			fraction = true;
			continue;
		}
		if (++n_digits > DIGITS_MAX)
			return nullptr;
		t->digits = 10 * t->digits + (*at - '0');
		t->divisor *= fraction ? 10 : 1;
	}
	for (at += strspn(at, BLANKS); isalpha((unsigned char)*at) && len < sizeof(t->unit) - 1; at++) {
		t->capital_m = !len && *at == 'M';
		t->unit[len++] = (char)tolower((unsigned char)*at);
	}
	return n_digits ? at + strspn(at, BLANKS) : nullptr;
}

/* A factor of 0 stands for an unknown unit. */
static int64_t scale(const struct term *t, int64_t factor)
{
	__int128 result = ((__int128)t->digits * factor + t->divisor - 1) / t->divisor;

	return !factor || result > INT64_MAX ? -1 : (int64_t)result;
}

static int64_t bytes_of(const char *unit)
{
	static const char prefixes[] = "kmgtp";
	const char *prefix = *unit ? strchr(prefixes, *unit) : nullptr;
	int64_t bytes = 1, base;

	if (!prefix)
		return !strcmp(unit, "b");
	if (!strcmp(unit + 1, "b"))
		base = 1000;
	else
		base = !unit[1] || !strcmp(unit + 1, "i") || !strcmp(unit + 1, "ib") ? 1024 : 0;
	for (const char *p = prefixes; p <= prefix; p++)
		bytes *= base;
	return bytes;
}

int64_t units_bytes(const char *text)
{
	struct term t;

	text = read_term(text, &t);
	if (!text || *text)
		return -1;
	return !*t.unit && !t.digits ? 0 : scale(&t, bytes_of(t.unit));
}

static int64_t ms_of(const struct term *t)
{
	static const struct {
		int64_t ms;
		const char *names[6];
	} units[] = {
		{1, {"ms", "msec", "millisecond", "milliseconds"}},
		{1000, {"s", "sec", "secs", "second", "seconds"}},
		{60000, {"m", "min", "mins", "minute", "minutes"}},
		{3600000, {"h", "hr", "hrs", "hour", "hours"}},
		{86400000, {"d", "day", "days"}},
		{604800000, {"w", "week", "weeks"}},
	};

	if (t->capital_m) /* systemd reads it as months, and other programs as minutes */
		return 0;
	for (size_t i = 0; i < ARRAY_SIZE(units); i++)
		for (const char *const *name = units[i].names; *name; name++)
			if (!strcmp(t->unit, *name))
				return units[i].ms;
	return 0;
}

int64_t units_ms(const char *text, int64_t default_ms)
{
	int64_t sum = 0, previous = INT64_MAX;
	struct term t;
	const char *rest = read_term(text, &t);

	if (rest && !*rest && !*t.unit)
		return scale(&t, default_ms);
	for (; rest; rest = read_term(rest, &t)) {
		int64_t unit = ms_of(&t), ms = scale(&t, unit);

		if (ms < 0 || unit >= previous || __builtin_add_overflow(sum, ms, &sum))
			return -1;
		if (!*rest)
			return sum;
		previous = unit;
	}
	return -1;
}
