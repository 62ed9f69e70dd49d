/* SPDX-License-Identifier: GPL-2.0 */
/* Builds the rsync commands of `netctl push` and `netctl get`. The commands run on this node. */
#ifndef SSI_EXEC_COPY_H
#define SSI_EXEC_COPY_H

struct push {
	const char *source, *destination;
	bool directory;
	int entries; /* the commands' input if only the directory's entries are copied, or -1 */
};

/* Examines the source. Returns 0 or -errno. */
int push_prepare(struct push *p, const char *source, const char *destination);
/* Returns true if a push to this node would copy the source onto itself. */
bool push_is_in_place(const struct push *p);

/* These return an argument vector that stays allocated. */
const char **push_command(const struct push *p, const char *node);
const char **get_command(const char *node, const char *source, const char *directory);
/* These commands fail if the copy would replace a directory or a link to one. NULL means that it cannot. */
const char **push_check_command(const struct push *p, const char *node);
const char **get_check_command(const char *node, const char *source, const char *directory);

/* With this option, ssi-rsh creates or compares the parents of a push on the node. Returns the exit status. */
#define PUSH_PARENTS_OPTION "--parents"
int push_provide_parents(const char *text);

#endif
