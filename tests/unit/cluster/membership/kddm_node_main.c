// SPDX-License-Identifier: GPL-2.0
/* Runs kddm_node as a standalone program, for manual experiments. */
#include "kddm_node.h"

int main(int argc, char **argv)
{
	return kddm_node_main(argc, argv);
}
