// SPDX-License-Identifier: GPL-2.0
/* netctl ipc save and netctl ipc load. Both work on this node, and need netd only for --app. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/tools/ipc/ipc_object.h"
#include "userland/tools/netctl.h"

static const char *const kind_texts[IPC_KINDS] = {"shared memory segment", "semaphore set", "message queue"};

static json_t *find_by(json_t *list, const char *key, json_t *value)
{
	json_t *o, *found = nullptr;
	size_t i;

	json_array_foreach(list, i, o) if (json_equal(json_object_get(o, key), value)) found = o;
	json_decref(value);
	return found;
}

static int join_namespace(struct netctl *c, const char *name, json_t *app, json_t *self)
{
	const char *node = field_string(app, "node");
	_close_ int fd = -1;
	char path[64];

	if (!app)
		return netctl_no_such_app(c, name);
	if (!json_equal(json_object_get(app, "node"), json_object_get(self, "node")))
		return print_error(EXIT_FAILED, "run this command there", "%s runs on %s", name, node);
	snprintf(path, sizeof(path), "/proc/%d/ns/ipc", (int)field_int(app, "pid"));
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || setns(fd, CLONE_NEWIPC) < 0)
		return print_error(EXIT_FAILED, "check that it is running",
				   "cannot enter the IPC namespace of %s: %s", name, strerror(errno));
	return EXIT_OK;
}

/* Checks the privileges and enters the namespace that --app selects. */
static int prepare(struct netctl *c)
{
	const char *name = netctl_option(c, "app");
	json_t *apps = nullptr, *nodes = nullptr;
	int r;

	if (geteuid() != 0)
		return print_error(EXIT_FAILED, "run it with sudo", "netctl %s needs root", c->command->name);
	if (!name)
		return EXIT_OK;
	r = netctl_request(c, "apps", nullptr, nullptr, &apps)     ?:
	    netctl_request(c, "nodes", nullptr, nullptr, &nodes) ?:
	    join_namespace(c, name, find_by(apps, "app", json_string(name)), find_by(nodes, "self", json_true()));
	json_decref(apps);
	json_decref(nodes);
	return r;
}

static int report(struct netctl *c, const char *done, const struct ipc_header *h)
{
	char key[16];
	json_t *result;

	snprintf(key, sizeof(key), "0x%08x", (unsigned int)h->key);
	result = json_pack("[{ss si ss sI}]", "kind", ipc_kind_names[h->kind], "id", h->id, "key", key,
			   "size", (json_int_t)h->size);
	if (!netctl_json(c, result))
		printf("%s %s %d, key %s\n", done, kind_texts[h->kind], h->id, key);
	json_decref(result);
	return EXIT_OK;
}

/* Delays Ctrl-C, so that it leaves no incomplete file or object. */
static void block_signals(int how)
{
	sigset_t all;

	sigfillset(&all);
	sigprocmask(how, &all, nullptr);
}

static int save_error(const struct ipc_header *h, int err)
{
	if (err == -EINVAL || err == -EIDRM)
		return print_error(EXIT_FAILED,
				   "see `ipcs`; each application has its own objects, which --app selects",
				   "there is no %s %d", kind_texts[h->kind], h->id);
	if (err == -EAGAIN)
		return print_error(EXIT_FAILED, "stop its users first, for example with `netctl freeze`",
				   "message queue %d changed while it was being saved", h->id);
	return print_error(EXIT_FAILED,
			   "check with `ipcs` that the object still exists, and repeat the command as root",
			   "cannot read %s %d: %s", kind_texts[h->kind], h->id, strerror(-err));
}

/* Writes a temporary file and renames it, so that a failure leaves an earlier file intact. */
static int save_to(const char *path, struct ipc_header *h)
{
	_free_ char *temporary = must_format("%s.XXXXXX", path);
	struct ipc_writer w = {0};
	int fd, err, r = EXIT_OK;

	fd = mkostemp(temporary, O_CLOEXEC);
	if (fd < 0 || !(w.out = fdopen(fd, "w")))
		return print_error(EXIT_FAILED, "check the directory", "cannot create %s: %s", path,
				   strerror(errno));
	err = ipc_object_save(h, &w);
	if (err)
		r = save_error(h, err);
	else if (fflush(w.out) || ferror(w.out) || fsync(fd) < 0 || rename(temporary, path) < 0)
		r = print_error(EXIT_FAILED, "check the free space", "cannot write %s: %s", path,
				strerror(errno));
	if (r != EXIT_OK)
		unlink(temporary);
	fclose(w.out);
	return r;
}

static int run_ipc_save(struct netctl *c)
{
	unsigned long id = strtoul(c->arg[1], nullptr, 10);
	struct ipc_header h = {.id = (int32_t)id};
	struct stat st;
	int r;

	while (strcmp(ipc_kind_names[h.kind], c->arg[0]))
		h.kind++;
	if (id > INT_MAX)
		return print_error(EXIT_USAGE, "see `ipcs`", "%s is not an IPC identifier", c->arg[1]);
	if (lstat(c->arg[2], &st) == 0 && !S_ISREG(st.st_mode))
		return print_error(EXIT_FAILED, "choose another name", "%s is not a regular file", c->arg[2]);
	r = prepare(c);
	if (r != EXIT_OK)
		return r;
	block_signals(SIG_BLOCK);
	r = save_to(c->arg[2], &h);
	block_signals(SIG_UNBLOCK);
	return r ?: report(c, "saved", &h);
}

static int load_error(const struct ipc_header *h, int err)
{
	const char *kind = kind_texts[h->kind];

	if (err == -EEXIST)
		return print_error(EXIT_FAILED, "see `ipcs`, and remove it with `ipcrm` if it is not needed",
				   "a %s with key 0x%08x already exists", kind, (unsigned int)h->key);
	if (err == -EBUSY)
		return print_error(EXIT_FAILED, "use --new-id if the programs find the object by its key",
				   "identifier %d collides with that of another %s", h->id, kind);
	return print_error(EXIT_FAILED, "compare the limits in `ipcs -l` with those of the source",
			   "cannot create the %s: %s", kind, strerror(-err));
}

static int load_from(struct netctl *c, const uint8_t *data, size_t len)
{
	struct ipc_file f;
	const char *problem = ipc_file_parse(&f, data, len);
	int id;

	if (problem)
		return print_error(EXIT_FAILED, "save or copy it again", "%s %s", c->arg[0], problem);
	block_signals(SIG_BLOCK);
	id = ipc_object_load(&f, netctl_option(c, "new-id"));
	block_signals(SIG_UNBLOCK);
	if (id < 0)
		return load_error(&f.header, id);
	f.header.id = id;
	return report(c, "loaded", &f.header);
}

static int run_ipc_load(struct netctl *c)
{
	_close_ int fd = -1;
	struct stat st;
	void *data;
	int r = prepare(c);

	if (r != EXIT_OK)
		return r;
	fd = open(c->arg[0], O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0)
		return print_error(EXIT_FAILED, REMEDY_PATH, "cannot open %s: %s", c->arg[0],
				   strerror(errno));
	if (!S_ISREG(st.st_mode) || !st.st_size)
		return print_error(EXIT_FAILED, "name a file from `netctl ipc save`",
				   "%s is empty or not a regular file", c->arg[0]);
	data = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (data == MAP_FAILED)
		return print_error(EXIT_FAILED, REMEDY_PATH, "cannot read %s: %s", c->arg[0],
				   strerror(errno));
	r = load_from(c, data, (size_t)st.st_size);
	munmap(data, (size_t)st.st_size);
	return r;
}

#define APP_HELP "use the IPC namespace of this application, which must run on this node"

const struct netctl_command cmd_ipc_save = {
	.name = "ipc save",
	.summary = "save a System V IPC object to a file",
	.args = {{.value = "shm|sem|msg", .kind = VALUE_CHOICE, .choices = "shm|sem|msg"},
		 {.value = "ID", .kind = VALUE_NUMBER},
		 {.value = "FILE", .kind = VALUE_FILE}},
	.options = {{"app", "APP", VALUE_APP, nullptr, APP_HELP}},
	.run = run_ipc_save,
};

const struct netctl_command cmd_ipc_load = {
	.name = "ipc load",
	.summary = "recreate a saved System V IPC object",
	.args = {{.value = "FILE", .kind = VALUE_FILE}},
	.options = {{"app", "APP", VALUE_APP, nullptr, APP_HELP},
		    {"new-id", nullptr, VALUE_NONE, nullptr, "let the kernel choose the identifier"}},
	.run = run_ipc_load,
};
