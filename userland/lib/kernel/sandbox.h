/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The mounts of a packaged unit's sandbox. systemd computes them (run/unit/probe.h), and netssi replays them in the
 * application's mount namespace (ckpt/root/sandbox_mounts.h).
 *
 * The text has one rule in each line, parents first: "KIND ATTRIBUTES PATH". The attributes are the MOUNT_ATTR_ flags
 * that the sandbox adds to the node's own. They also apply below the path, down to the next rule. The text is part of
 * the start record, and thus of the checkpoint format.
 */
#ifndef SSI_SANDBOX_H
#define SSI_SANDBOX_H

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>

/* A private directory is kept in the application's /dev/shm under this prefix, and migrates with it. */
#define SANDBOX_PRIVATE_PREFIX ".netssi"

/*
 * PID 1 of the application keeps the node's run directory open, because netssi's own processes need it behind the mount
 * SANDBOX_RUN. Only a process that could trace PID 1 can follow this link.
 */
#define SANDBOX_RUN_DIR	     "/run/netssi"
#define SANDBOX_NODE_RUN_FD  63
#define SANDBOX_NODE_RUN_DIR "/proc/1/fd/63"

enum sandbox_kind {
	SANDBOX_BIND = 'b',    /* the node's files */
	SANDBOX_HIDE = 'h',    /* an empty directory or file without permissions */
	SANDBOX_PRIVATE = 'p', /* a directory that is empty at the start */
	SANDBOX_DEVICES = 'd', /* a /dev with only the pseudo devices */
	SANDBOX_RUN =
		'r', /* a SANDBOX_RUN_DIR with only the application's own entries; never in the start record */
};

struct sandbox_rule {
	enum sandbox_kind kind;
	unsigned int attributes;
	char *path;
};

/* The sandbox of the application that this process supervises. */
extern struct sandbox {
	char *text; /* NULL without rules */
	struct sandbox_rule *rules;
	size_t n;
} app_sandbox;

/* Replaces `app_sandbox`. `text` may be NULL. Returns 0 or -EPROTO. */
int sandbox_select(const char *text);
/*
 * Like sandbox_select(), but adds rules that hide the cluster's key, state and sockets, unless `text` is empty. They are
 * not part of the start record, so they also apply to the applications of earlier releases.
 */
int sandbox_select_hiding_cluster(const char *text);
/* Returns the rule for the path or for its nearest parent, or NULL. */
const struct sandbox_rule *sandbox_nearest_rule(const char *path);
/* Returns true if the sandbox has put a mount at this path. */
bool sandbox_has_mount(const char *path);
/* Returns true if the path is in a private directory, such as the application's /tmp. */
bool sandbox_is_private(const char *path);
bool sandbox_has_attribute(unsigned int attribute);

/* Returns true if `path` is `dir` or is below it. */
static inline bool sandbox_path_is_within(const char *path, const char *dir)
{
	const size_t len = strlen(dir);

	return !strncmp(path, dir, len) && (len == 1 || !path[len] || path[len] == '/');
}

/* Reads the line at *at and advances. Returns false at the end, or at a malformed line. `rule->path` is `path`. */
static inline bool sandbox_read_rule(const char **at, struct sandbox_rule *rule, char path[PATH_MAX])
{
	const char *line = *at;
	char *rest;
	size_t len;

	if (!line || !*line || !strchr("bhpdr", *line) || line[1] != ' ')
		return false;
	*rule = (struct sandbox_rule){(enum sandbox_kind)line[0], (unsigned int)strtoul(line + 2, &rest, 10),
				      path};
	if (strncmp(rest, " /", 2) || (len = strcspn(++rest, "\n")) >= PATH_MAX || !rest[len])
		return false;
	memcpy(path, rest, len);
	path[len] = '\0';
	*at = rest + len + 1;
	return true;
}

/*
 * Moves this process into a copy of its mount namespace without the restrictions in `text`. Private directories stay.
 * Does nothing if `text` is NULL. Returns 0, or -1 with errno.
 */
static inline int sandbox_lift(const char *text)
{
	struct sandbox_rule rule;
	char path[PATH_MAX];

	if (text && unshare(CLONE_NEWNS) < 0)
		return -1;
	while (sandbox_read_rule(&text, &rule, path)) { /* a path need not exist on this node */
		struct mount_attr attr = {.attr_clr = rule.attributes};

		if (rule.kind == SANDBOX_HIDE || rule.kind == SANDBOX_RUN)
			umount2(path, MNT_DETACH);
		else if (rule.attributes)
			mount_setattr(AT_FDCWD, path, AT_RECURSIVE, &attr, sizeof(attr));
	}
	return 0;
}

#endif
