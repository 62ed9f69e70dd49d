// SPDX-License-Identifier: GPL-2.0
/* See since.h. */
#include "userland/lib/util/text/since.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <time.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/units.h"

/* Advances past a match. Unlike strptime(), leaves `tm` unchanged otherwise. */
static bool match(const char **at, const char *format, struct tm *tm)
{
	struct tm parsed = *tm;
	const char *rest = strptime(*at, format, &parsed);

	if (rest) {
		*tm = parsed;
		*at = rest;
	}
	return rest;
}

static bool day_exists(struct tm tm)
{
	int day = tm.tm_mday;

	timegm(&tm);
	return tm.tm_mday == day && tm.tm_year >= 0;
}

static bool read_calendar(const char *at, time_t now, int64_t *ms)
{
	struct tm tm = {0}, zone = {0};

	localtime_r(&now, &tm);
	tm = (struct tm){.tm_year = tm.tm_year, .tm_mon = tm.tm_mon, .tm_mday = tm.tm_mday, .tm_isdst = -1};
	if (match(&at, "yesterday", &tm))
		tm.tm_mday--;
	else if (match(&at, "%Y-%m-%d", &tm) && !day_exists(tm))
		return false;
	else
		match(&at, "today", &tm);
	*ms = 0;
	if ((match(&at, "%H:%M", &tm) || match(&at, "T%H:%M", &tm)) && match(&at, ":%S", &tm) && *at == '.')
		for (int64_t weight = 100; isdigit((unsigned char)*++at); weight /= 10)
			*ms += weight * (*at - '0');
	if (match(&at, "%z", &zone) || match(&at, " UTC", &zone))
		*ms += 1000 * (timegm(&tm) - zone.tm_gmtoff);
	else
		*ms += 1000 * mktime(&tm);
	return !*at;
}

static int64_t age_ms(const char *text)
{
	_free_ char *copy = must(strdup(text + (*text == '-')));
	const size_t len = strlen(copy);

	if (len > 4 && !strcmp(copy + len - 4, " ago"))
		copy[len - 4] = '\0';
	return strcmp(text, "now") ? units_ms(copy, 0) : 0;
}

int parse_since(const char *text, uint64_t now_ms, uint64_t *unix_ms)
{
	int64_t age = age_ms(text), ms = *text == '@' ? units_ms(text + 1, 1000) : -1;
	bool calendar = isdigit((unsigned char)*text) || islower((unsigned char)*text);

	if (age >= 0)
		ms = (int64_t)now_ms - age;
	else if (ms < 0 && !(calendar && read_calendar(text, (time_t)(now_ms / 1000), &ms)))
		return -EINVAL;
	*unix_ms = ms < 0 ? 0 : (uint64_t)ms;
	return 0;
}
