// SPDX-License-Identifier: GPL-2.0
/*
 * Standalone tests of the in-kernel stream relay (carriers) of the dynstream module, run in one guest.
 *
 * carrier-try cases                 Test the API in ssi/carrier.h.
 * carrier-try mutated SEED SECONDS  Fuzz ioctls and frames.
 * carrier-try at-once SEED SECONDS  Detach and attach under traffic, then close both sides at once.
 * carrier-try no-memory             Fail allocations in each call (needs fault injection).
 * carrier-try speed                 Compare the speed with a direct kTLS connection.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rig.h"

int main(int argc, char **argv)
{
	signal(SIGPIPE, SIG_IGN);
	setlinebuf(stdout);
	if (argc == 2 && !strcmp(argv[1], "cases"))
		cases();
	else if (argc == 2 && !strcmp(argv[1], "speed"))
		speed();
	else if (argc == 2 && !strcmp(argv[1], "no-memory"))
		no_memory();
	else if (argc == 4 && !strcmp(argv[1], "mutated"))
		mutated((unsigned int)atoi(argv[2]), atoi(argv[3]));
	else if (argc == 4 && !strcmp(argv[1], "at-once"))
		at_once((unsigned int)atoi(argv[2]), atoi(argv[3]));
	else
		return 2;
	return 0;
}
