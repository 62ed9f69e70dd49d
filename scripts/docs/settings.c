// SPDX-License-Identifier: GPL-2.0
/* Prints the name, values, default and description of each cluster setting, separated by tabs. */
#include <stdio.h>

#include "userland/netd/membership/member.h"

int main(void)
{
	const struct member_setting_definition *s;

	for (size_t i = 0; (s = member_setting_definition_at(i)); i++) {
		printf("%s\t", s->key);
		if (s->words) {
			for (unsigned long word = s->min; word <= s->max; word++)
				printf("%s%c", s->words[word], word < s->max ? '|' : '\t');
			fputs(s->words[s->fallback], stdout);
		} else {
			printf("%lu to %lu\t%lu", s->min, s->max, s->fallback);
		}
		printf("\t%s\n", s->help);
	}
	return 0;
}
