// SPDX-License-Identifier: GPL-2.0
/* Collects the application processes of all nodes for `netctl ps`. */
#include "processes.h"

#include <dirent.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/appfiles/enter_session.h"
#include "userland/lib/kernel/own_processes.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/lib/proto/messages/report.h"

#define ASK_MS	      5000
#define PROCESSES_MAX 2000 /* per node, so that the reply fits into one message */
#define COMMAND_SHOWN 200

/* ---- local scan ---- */

struct look {
	uv_work_t work;
	struct peer_call *call;
	json_t *apps; /* application names */
	json_t *found;
	size_t left_out;
};

static uint64_t boot_ms(void)
{
	return realtime_ms() - boottime_ms();
}

static ssize_t read_file(pid_t pid, const char *name, char *out, size_t size)
{
	char path[64];
	_close_ int fd = -1;
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? -1 : read(fd, out, size - 1);
	out[n > 0 ? n : 0] = '\0';
	return n;
}

/* Returns the current command line, which the process may have rewritten, or `comm` if it is empty. */
static json_t *command_of(pid_t pid, const char *comm)
{
	char text[COMMAND_SHOWN];
	ssize_t n = read_file(pid, "cmdline", text, sizeof(text));

	for (ssize_t i = 0; i < n; i++)
		if (!text[i])
			text[i] = ' ';
	while (n > 0 && text[n - 1] == ' ')
		text[--n] = '\0';
	return jsonline_string(n > 0 ? text : comm, sizeof(text));
}

static json_t *user_of(pid_t pid)
{
	char path[32], number[16], buf[1024];
	struct passwd pw, *found = nullptr;
	struct stat st = {0};

	snprintf(path, sizeof(path), "/proc/%d", pid);
	stat(path, &st);
	getpwuid_r(st.st_uid, &pw, buf, sizeof(buf), &found);
	snprintf(number, sizeof(number), "%u", st.st_uid);
	return jsonline_string(found ? found->pw_name : number, 64);
}

static const char *state_name(char c)
{
	switch (c) {
	case 'R':
		return "running";
	case 'D':
		return "waiting"; /* uninterruptible sleep, usually for disk I/O */
	case 'T':
	case 't':
		return "stopped";
	case 'Z':
		return "ended";
	}
	return "sleeping";
}

/* Returns NULL for PID 1, for its workers such as CRIU, and for a process that has exited. */
static json_t *process_json(const char *app, pid_t pid)
{
	struct procfs_stat stat = procfs_stat(pid);
	long tick = sysconf(_SC_CLK_TCK);
	json_t *o;

	if (!stat.threads || !strcmp(stat.comm, INIT_COMM) || !strcmp(stat.comm, SESSION_COMM) ||
	    process_find_worker(pid))
		return nullptr;
	o = json_pack("{ss si si so ss sI sI si so}", "app", app, "pid", pid, "parent", stat.parent, "user",
		      user_of(pid), "state", state_name(stat.state), "cpu_ms",
		      (json_int_t)((stat.user_ticks + stat.system_ticks) * 1000 / (unsigned long)tick),
		      "memory", (json_int_t)stat.resident_pages * sysconf(_SC_PAGESIZE), "threads",
		      (int)stat.threads, "command", command_of(pid, stat.comm));
	ctl_json_set_time_field(o, "since", boot_ms() + stat.start_ticks * 1000 / (unsigned long)tick);
	return o;
}

static void scan_cgroup(struct look *l, const char *app, const char *dir)
{
	char path[PATH_MAX + 64];
	json_t *o;
	FILE *f;
	int pid;

	snprintf(path, sizeof(path), "%s/cgroup.procs", dir);
	f = fopen(path, "re");
	while (f && fscanf(f, "%d", &pid) == 1) {
		o = process_json(app, pid);
		if (o && json_array_size(l->found) < PROCESSES_MAX) {
			json_array_append_new(l->found, o);
			continue;
		}
		l->left_out += o != nullptr;
		json_decref(o);
	}
	if (f)
		fclose(f);
}

static void scan_worker(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	char dir[PATH_MAX], frozen[PATH_MAX + 32];
	struct look *l = work->data;
	json_t *app;
	size_t i;

	json_array_foreach(l->apps, i, app)
	{
		const char *name = json_string_value(app);

		app_cgroup_path(name, dir);
		scan_cgroup(l, name, dir);
		snprintf(frozen, sizeof(frozen), "%s/" SUPERVISOR_FROZEN_GROUP, dir);
		scan_cgroup(l, name, frozen);
	}
}

static void on_scan_done(uv_work_t *work, int status)
{
	struct look *l = work->data;

	peer_call_send_reply(l->call,
			     ENCODE(processes_reply, .processes = l->found, .left_out = l->left_out));
	json_decref(l->found);
	json_decref(l->apps);
	free(l);
}

static void peer_processes(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	struct look *l = must(calloc(1, sizeof(*l)));
	const struct kddm_object *obj;
	struct app_record v;

	l->work.data = l;
	l->call = call;
	l->apps = json_array();
	l->found = json_array();
	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node == member_own_node_number(n->member))
			json_array_append_new(l->apps, json_stringn(obj->key, obj->key_len));
	}
	if (uv_queue_work(n->loop, &l->work, scan_worker, on_scan_done) < 0)
		on_scan_done(&l->work, 0);
}

/* ---- cluster-wide query ---- */

static void add_node(json_t *list, const char *node, json_t *answer)
{
	const struct processes_reply reply = DECODE(processes_reply, answer);
	char text[64];
	json_t *o;
	size_t i;

	json_array_foreach(reply.processes, i, o)
	{
		json_object_set_new(o, "node", json_string(node));
		json_array_append(list, o);
	}
	snprintf(text, sizeof(text), "%lld more processes are not listed", (long long)reply.left_out);
	if (!reply.processes || reply.left_out)
		json_array_append_new(list, json_pack("{ss ss}", "node", node, "error",
						      reply.left_out ? text : field_text(answer, "error")));
}

static void on_nodes_replied(void *request, json_t *answers)
{
	json_t *list = json_array(), *answer;
	const char *node;

	json_object_foreach(answers, node, answer) add_node(list, node, answer);
	ctl_reply_ok(request, list);
}

static void cmd_ps(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	json_t *request = json_object();

	datapath_ask(n->datapath, 0, processes_call.name, request, ASK_MS, on_nodes_replied, r);
	json_decref(request);
}

int processes_start(struct netd *n)
{
	ctl_register_command(n->ctl, "ps", CTL_MEMBER, cmd_ps, n);
	return peer_register_call_handler(n->peers, processes_call.name, peer_processes, n);
}
