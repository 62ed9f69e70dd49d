// SPDX-License-Identifier: GPL-2.0
/*
 * Carriers of the module dynstream by themselves, in one guest:
 *
 *	carrier-try cases			what ssi/carrier.h promises
 *	carrier-try mutated SEED SECONDS	calls and frames with wrong bytes
 *	carrier-try at-once SEED SECONDS	streams change hands under traffic, and both sides close at once
 *	carrier-try no-memory			an allocation fails in each call; the kernel has fault injection
 *	carrier-try speed			against a connection with the same encryption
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
