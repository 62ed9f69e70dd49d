/* SPDX-License-Identifier: GPL-2.0 */
/* How each attribute of a thread or process is stored, restored and compared. */
#ifndef SSI_CKPT_TASK_ATTRIBUTES_H
#define SSI_CKPT_TASK_ATTRIBUTES_H

#include "ckpt/task/remote.h"
#include "ckpt/task/state.h"

/* The condition under which a restored thread may resume. */
enum attribute_rule {
	RULE_SAME,
	RULE_KEEPS_BITS, /* the target may add bits, as it does with restrictions that netd inherited */
	RULE_NO_NEW_BITS,
	RULE_NOT_ZERO, /* a value other than 0 must not become 0 */
	RULE_ANY,      /* the attribute needs hardware or a kernel feature that the target may lack */
};

struct task_attribute_descriptor {
	const char *key;  /* in TASKS_FILE */
	const char *name; /* in messages */
	enum attribute_rule rule;
	/* Returns -errno on failure. It is NULL if only CRIU restores the attribute. */
	long (*set)(struct tracee_syscall_context *r, const struct task_thread *was, __u64 value);
};

extern const struct task_attribute_descriptor task_attributes[TASK_ATTRIBUTES];

/* Returns true if both values are known and break the attribute's rule. */
bool task_attribute_violates_restore_rule(enum task_attribute attribute, __u64 was, __u64 is);

#endif
