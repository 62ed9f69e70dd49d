// SPDX-License-Identifier: GPL-2.0
#include "other_release.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/source/source.h"
#include "userland/netd/system/loop/later.h"

#define CANNOT_RELAY "cannot be relayed between release 0.6 and a later one"
#define OF_HOME	     "the application can use this socket of its home node, which " CANNOT_RELAY

static constexpr unsigned int ASK_MS = 5000;
static constexpr unsigned int VERDICT_MS = 7000; /* the source repeats a refused attempt for five seconds */

static bool is_current(struct netd *n, uint32_t node)
{
	return member_node_has_feature_level(n->member, node, LEVEL_0_7);
}

/* ---- socket paths ---- */

/* The reply has the format in which release 0.6 answers the request "localhost". */
static void peer_paths(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	_procfs_ struct procfs table = procfs_open(0, "net/unix");
	json_t *paths = json_object();

	while (procfs_next_line(&table)) {
		const char *path = strstr(table.line, " /");

		if (path && !node_names_has(path + (strncmp(path, " /var/run/", 10) ? 1 : 5)))
			json_object_set_new(paths, path + 1, json_true());
	}
	peer_call_send_reply(call, json_pack("{so}", "names", paths));
}

int other_release_start(struct netd *n)
{
	return peer_register_call_handler(n->peers, "socket-paths", peer_paths, n);
}

static const char *paths_request(struct netd *n, uint32_t home)
{
	return is_current(n, home) ? "socket-paths" : "localhost";
}

static json_t *paths_arguments(struct netd *n, uint32_t home)
{
	return json_pack("{ss}", "home", member_node_name(n->member, home));
}

/* Returns a new object whose keys are the paths. */
static json_t *paths_in(json_t *answer)
{
	json_t *paths = json_object(), *value;
	const char *name;
	void *next;

	json_object_update(paths, json_object_get(answer, "names"));
	json_object_update(paths, json_object_get(answer, "datagrams"));
	json_object_foreach_safe(paths, next, name, value)
	{
		if (*name != '/')
			json_object_del(paths, name);
	}
	return paths;
}

/*
 * Refuses the application's own socket paths, unless it goes to the release of its home node. Returns that node if its paths
 * must be examined too, and otherwise 0.
 */
static uint32_t check_own_paths(struct netd *n, const char *app, uint32_t target, json_t *files,
				json_t *refusals)
{
	struct app_record v;
	const char *key;
	uint32_t home;
	json_t *value;

	if (node_localhost_mode(n) == STREAMS_STAY || !tables_read_app_record(&n->sets, app, &v, nullptr))
		return 0;
	home = member_find_node_by_name(n->member, app_home_node(n, &v));
	home = home && member_node_is_alive(n->member, home) ? home : 0;
	if (home && is_current(n, home) == is_current(n, target))
		return 0;
	json_object_foreach(files, key, value)
	{
		if (!strncmp(key, "=/", 2))
			json_array_append_new(
				refusals, answer_blocker(KIND_TARGET_RELEASE, key + 1, OTHER_RELEASE_REMEDY,
							 "the clients of this socket " CANNOT_RELAY));
	}
	return home;
}

/* ---- on the source ---- */

/* A TCP connection has an address in place of a path. */
static bool is_unix_or_pipe(const char *path)
{
	return *path != '[' && !isdigit((unsigned char)*path);
}

static void refuse_connections(struct move_source *s)
{
	json_t *connection;
	size_t i;

	json_array_foreach(s->checked.parted, i, connection)
	{
		const char *path = field_text(connection, "path");

		if (is_unix_or_pipe(path))
			json_array_append_new(
				s->refusals, answer_blocker(KIND_TARGET_RELEASE, path, OTHER_RELEASE_REMEDY,
							    "the connection with %s " CANNOT_RELAY,
							    field_string(connection, "with") ?: "a program"));
	}
}

/* Where the loss of connections is accepted, as at a shutdown, a socket that is merely within reach prevents nothing. */
static bool check_source(void *arg)
{
	struct move_source *s = arg;
	struct netd *n = s->netd;
	uint32_t home;

	if (is_current(n, s->dst) || !s->checked.parted)
		return false;
	refuse_connections(s);
	home = check_own_paths(n, s->app, s->dst, s->checked.files, s->refusals);
	return home && !kind_is_accepted(KIND_CONNECTIONS, s->accepted) &&
	       step_runner_call_peer(&s->steps, home, paths_request(n, home), paths_arguments(n, home),
				     ASK_MS);
}

/* A socket that the target has too is taken for that of a service which every node runs. */
static bool require_home_paths(void *arg, json_t *answer)
{
	json_auto_t *paths = paths_in(answer);
	struct move_source *s = arg;
	const char *path;
	json_t *value;

	json_object_foreach(paths, path, value)
	{
		_free_ char *key = must_format("?%s", path);

		json_object_set_new(s->checked.files, key,
				    json_pack("{ss ss}", "reason", OF_HOME, "remedy", OTHER_RELEASE_REMEDY));
	}
	return true;
}

const struct operation_step source_other_release = {.begin = check_source,
						    .done = require_home_paths,
						    .what = "cannot list the sockets of the home node"};

/* ---- on the target ---- */

struct arrival_check {
	struct netd *netd;
	uint32_t source;
	char app[APP_NAME_MAX];
	json_t *reply;
	struct peer_call *call;
};

/* {APP: the refusals of its connections}; null stands for a dry run that has not ended. */
static json_t *verdicts;

static void forget_verdict(void *arg)
{
	_free_ struct arrival_check *c = arg;

	json_object_del(verdicts, c->app);
}

static void on_dry_run(void *arg, int status, json_t *answer)
{
	json_t *refusals = json_array(), *note;
	struct arrival_check *c = arg;
	size_t i;

	json_array_foreach(json_object_get(answer, "notes"), i, note)
	{
		if (strstr(field_text(note, "reason"), ", which stays on this node, is preserved") &&
		    is_unix_or_pipe(field_text(note, "path")))
			json_array_append_new(refusals,
					      answer_blocker(KIND_TARGET_RELEASE, field_text(note, "path"),
							     OTHER_RELEASE_REMEDY,
							     "a UNIX connection or pipe " CANNOT_RELAY));
	}
	json_object_set_new(verdicts, c->app, refusals);
	deferred_call_schedule(c->netd->loop, VERDICT_MS, forget_verdict, c);
}

/*
 * The source names the application's connections only in the result of a dry run, and examines an application only for one
 * caller at a time. A transient refusal makes it try again in a moment, and this node orders a dry run meanwhile.
 */
static void reply_about_connections(struct arrival_check *c)
{
	json_t *refusals = json_object_get(c->reply, "refusals"),
	       *verdict = json_object_get(verdicts, c->app);
	json_auto_t *request = nullptr;
	struct netd *n = c->netd;

	if (verdict || json_array_size(refusals) || !n->member || node_localhost_mode(n) == STREAMS_STAY) {
		json_array_extend(refusals, verdict);
		peer_call_send_reply(c->call, c->reply);
		free(c);
		return;
	}
	json_array_append_new(
		refusals, answer_blocker(KIND_BUSY, "", "try again",
					 "the application's local connections have not been examined yet"));
	peer_call_send_reply(c->call, c->reply);
	verdicts = verdicts ?: json_object();
	json_object_set_new(verdicts, c->app, json_null());
	request = ENCODE(move_run_request, .app = c->app, .node = member_own_node_number(n->member),
			 .dry_run = true);
	peer_call(n->peers, c->source, "move-run", request, MOVE_CHECK_MS, on_dry_run, c);
}

static void on_home_paths(void *arg, int status, json_t *answer)
{
	json_auto_t *paths = paths_in(answer);
	struct arrival_check *c = arg;
	json_t *refusals = json_object_get(c->reply, "refusals"), *value;
	const char *path;

	if (status)
		json_array_append_new(refusals, answer_blocker(KIND_BUSY, "", "see `netctl status`",
							       "the home node does not list its sockets"));
	json_object_foreach(paths, path, value)
	{
		if (access(path, F_OK) < 0)
			json_array_append_new(refusals, answer_blocker(KIND_TARGET_RELEASE, path,
								       OTHER_RELEASE_REMEDY, OF_HOME));
	}
	reply_about_connections(c);
}

void other_release_reply(struct netd *n, uint32_t source, json_t *request, json_t *reply,
			 struct peer_call *call)
{
	json_auto_t *stolen = request, *arguments = nullptr;
	const struct prepare_request r = DECODE(prepare_request, stolen);
	struct arrival_check *c;
	uint32_t home;

	if (!n->member || r.shadow || is_current(n, source)) {
		peer_call_send_reply(call, reply);
		return;
	}
	c = must(malloc(sizeof(*c)));
	*c = (struct arrival_check){n, source, .reply = reply, .call = call};
	snprintf(c->app, sizeof(c->app), "%s", r.move.app);
	home = check_own_paths(n, c->app, member_own_node_number(n->member), r.files,
			       json_object_get(reply, "refusals"));
	if (!home) {
		reply_about_connections(c);
		return;
	}
	arguments = paths_arguments(n, home);
	peer_call(n->peers, home, paths_request(n, home), arguments, ASK_MS, on_home_paths, c);
}

/* The last file of the closed connections is empty. */
bool other_release_has_sent_connections(struct netd *n, uint32_t source, const char *images)
{
	unsigned int number;
	struct stat st;

	dir_each(e, is_current(n, source) ? nullptr : opendir(images)) {
		if ((sscanf(e.name, STREAMS_FILE, &number) == 1 ||
		     sscanf(e.name, STREAMS_PIPE, &number) == 1 ||
		     sscanf(e.name, STREAMS_CLOSED, &number) == 1) &&
		    !fstatat(e.dir, e.name, &st, 0) && st.st_size)
			return true;
	}
	return false;
}
