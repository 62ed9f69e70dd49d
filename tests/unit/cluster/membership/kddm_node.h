/* SPDX-License-Identifier: GPL-2.0 */
/* A minimal test node with only membership and replicated tables, controlled by text commands. */
#ifndef SSI_TEST_KDDM_NODE_H
#define SSI_TEST_KDDM_NODE_H

int kddm_node_main(int argc, char **argv);

#endif
