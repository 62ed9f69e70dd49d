// SPDX-License-Identifier: GPL-2.0
/*
 * The format of TASKS_FILE. Each line is one record. IDs and amounts are decimal; other numbers are
 * hexadecimal. Unknown records and keys are ignored, so that later releases can add some.
 *
 *   thread TID PID KEY=VALUE...      KEY is from attributes.c, ptracer, or cpusN for word N of the CPU mask
 *   undo PID SET NUMBER AMOUNT
 *   range PID START END FLAGS PROTECTION PKEY POLICY NODES TYPE GUARDS PAGE      release 0.4 ends with NODES
 *   guard PID START END
 *   directory TID PATH               two hexadecimal digits for each byte
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/mempolicy.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/task/attributes.h"
#include "ckpt/task/state.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

static void print_thread(const struct task_thread *t, FILE *to)
{
	fprintf(to, "thread %d %d", t->tid, t->pid);
	for (int i = 0; i < TASK_ATTRIBUTES; i++)
		if (t->value[i] != TASK_UNKNOWN)
			fprintf(to, " %s=%llx", task_attributes[i].key, t->value[i]);
	for (int i = 0; i < TASK_CPU_WORDS; i++)
		if (t->cpus[i])
			fprintf(to, " cpus%d=%llx", i, t->cpus[i]);
	if (t->ptracer)
		fprintf(to, " ptracer=%x", (__u32)t->ptracer);
	fputc('\n', to);
}

static void print_directory(const struct task_cwd *d, FILE *to)
{
	fprintf(to, "directory %d ", d->tid);
	for (const char *c = d->path; *c; c++)
		fprintf(to, "%02x", (unsigned char)*c);
	fputc('\n', to);
}

void task_snapshot_write_text(const struct task_snapshot *all, FILE *to)
{
	for (size_t i = 0; i < all->threads; i++)
		print_thread(&all->thread[i], to);
	for (size_t i = 0; i < all->directories; i++)
		print_directory(&all->directory[i], to);
	for (size_t i = 0; i < all->undos; i++) {
		const struct task_undo *u = &all->undo[i];

		fprintf(to, "undo %d %d %d %d\n", u->pid, u->set, u->number, u->amount);
	}
	for (size_t i = 0; i < all->ranges; i++) {
		const struct task_range *r = &all->range[i];

		fprintf(to, "range %d %llx %llx %x %x %x %x %llx %x %x %llx\n", r->pid, r->start, r->end,
			r->flags, r->protection, r->pkey, r->policy, r->policy_nodes, r->type,
			r->may_have_guards, r->first_page);
	}
	for (size_t i = 0; i < all->guards; i++)
		fprintf(to, "guard %d %llx %llx\n", all->guard[i].pid, all->guard[i].start,
			all->guard[i].end);
}

/* Returns the place for the value of `key`, or NULL. Keys normally follow each other in the table's order. */
static __u64 *value_of(struct task_thread *t, const char *key, int *next)
{
	unsigned int word;

	for (int tries = 0; tries < TASK_ATTRIBUTES; tries++) {
		int i = *next;

		*next = (i + 1) % TASK_ATTRIBUTES;
		if (strcmp(key, task_attributes[i].key) == 0)
			return &t->value[i];
	}
	return sscanf(key, "cpus%2u", &word) == 1 && word < TASK_CPU_WORDS ? &t->cpus[word] : nullptr;
}

/* Release 0.5 and earlier ones stored uninitialized nodes with MPOL_LOCAL, which the kernel would refuse. */
static __u64 usable_nodes(__u64 policy, __u64 nodes)
{
	return policy == MPOL_LOCAL ? 0 : nodes;
}

static bool parse_thread(struct task_snapshot *all, char *text)
{
	struct task_thread t = {.kind = TASK_THREAD};
	int used = 0, next = 0;
	char *key, *rest;
	__u64 ptracer = 0;

	if (sscanf(text, "%9d %9d%n", &t.tid, &t.pid, &used) != 2 || t.tid <= 0 || t.pid <= 0)
		return false;
	for (int i = 0; i < TASK_ATTRIBUTES; i++)
		t.value[i] = TASK_UNKNOWN;
	for (text += used; (key = strtok_r(text, " \n", &rest)); text = nullptr) {
		char *number = strchr(key, '='), *end;
		__u64 *value;

		if (!number)
			return false;
		*number++ = '\0';
		value = strcmp(key, "ptracer") == 0 ? &ptracer : value_of(&t, key, &next);
		if (!value)
			continue;
		*value = strtoull(number, &end, 16);
		if (end == number || *end)
			return false;
	}
	t.value[ATTR_POLICY_NODES] = usable_nodes(t.value[ATTR_POLICY], t.value[ATTR_POLICY_NODES]);
	t.ptracer = (__s32)ptracer;
	task_snapshot_add_thread(all, &t);
	return true;
}

static bool parse_undo(struct task_snapshot *all, char *text)
{
	struct task_undo u = {.kind = TASK_UNDO};

	if (sscanf(text, "%9d %d %5d %6d", &u.pid, &u.set, &u.number, &u.amount) != 4 || u.pid <= 0 ||
	    u.number < 0 || u.number > USHRT_MAX || u.amount < SHRT_MIN || u.amount > SHRT_MAX)
		return false;
	task_snapshot_add_sem_undo(all, &u);
	return true;
}

static bool parse_range(struct task_snapshot *all, char *text)
{
	struct task_range r = {.kind = TASK_RANGE};
	const int n = sscanf(text, "%9d %llx %llx %x %x %x %x %llx %x %x %llx", &r.pid, &r.start, &r.end,
			     &r.flags, &r.protection, &r.pkey, &r.policy, &r.policy_nodes, &r.type,
			     &r.may_have_guards, &r.first_page);

	if ((n != 8 && n != 11) || r.pid <= 0 || r.start >= r.end)
		return false;
	r.policy_nodes = usable_nodes(r.policy, r.policy_nodes);
	task_snapshot_add_memory_range(all, &r);
	return true;
}

static bool parse_guard(struct task_snapshot *all, char *text)
{
	struct task_range g = {0};

	if (sscanf(text, "%9d %llx %llx", &g.pid, &g.start, &g.end) != 3 || g.pid <= 0 || g.start >= g.end)
		return false;
	task_snapshot_add_guard(all, &g);
	return true;
}

static bool parse_directory(struct task_snapshot *all, char *text)
{
	unsigned char path[PATH_MAX] = "";
	int tid, used = 0;
	size_t len = 0;

	if (sscanf(text, "%9d %n", &tid, &used) != 1 || tid <= 0)
		return false;
	for (text += used; *text && *text != '\n'; text += 2)
		if (len == sizeof(path) - 1 || !text[1] || sscanf(text, "%2hhx", &path[len++]) != 1)
			return false;
	task_snapshot_add_cwd(all, tid, (const char *)path);
	return true;
}

int task_snapshot_parse(struct task_snapshot *all, FILE *from)
{
	static const struct {
		const char *word;
		bool (*parse)(struct task_snapshot *all, char *text);
	} records[] = {{"thread ", parse_thread},
		       {"undo ", parse_undo},
		       {"range ", parse_range},
		       {"guard ", parse_guard},
		       {"directory ", parse_directory}};
	_free_ char *line = nullptr;
	size_t size = 0;

	while (getline(&line, &size, from) > 0)
		for (size_t i = 0; i < ARRAY_SIZE(records); i++) {
			size_t len = strlen(records[i].word);

			if (strncmp(line, records[i].word, len) == 0 && !records[i].parse(all, line + len))
				return -EPROTO;
		}
	task_snapshot_sort(all);
	return 0;
}

int task_snapshot_load_from_images(struct task_snapshot *all, int images)
{
	const int fd = openat(images, TASKS_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	_fclose_ FILE *file = fd < 0 ? nullptr : fdopen(fd, "r");

	return file ? task_snapshot_parse(all, file) : errno == ENOENT ? 0 : -errno;
}
