/* SPDX-License-Identifier: GPL-2.0 */
/* The text forms of the causes, and of the entry in which a node publishes its state (director_entries.h). */
#ifndef SSI_SERVE_TEXT_H
#define SSI_SERVE_TEXT_H

#include "serve_rules.h"

#define SERVE_ENTRY_TEXT 256

struct serve_entry {
	struct serve_state state;
	enum serve_outside outside; /* this and the following are as in struct serve_evidence */
	struct node_set misses;
	bool passed;
};

/* Returns the cause's name, which is part of the replicated entries, of `vips` and of the metrics. */
const char *serve_fault_name(enum serve_fault fault);
/* Returns FAULT_NONE for an unknown name. */
enum serve_fault serve_fault_by_name(const char *name);
/* Returns the reason as a clause, such as "the VIP's interface has no link". */
const char *serve_fault_text(enum serve_fault fault);
const char *serve_fault_remedy(enum serve_fault fault);
/* Returns "cannot" or "may not", which completes "clients ... reach the VIP". */
const char *serve_fault_certainty(enum serve_fault fault);

/* Returns all zeros for an invalid text. */
struct serve_entry serve_entry_parse(const char *text);
void serve_entry_format(const struct serve_entry *e, char text[SERVE_ENTRY_TEXT]);

#endif
