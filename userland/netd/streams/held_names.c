// SPDX-License-Identifier: GPL-2.0
/* Finds the local processes and applications that own the sockets listed by ssi-streams. */
#include <arpa/inet.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <stdio.h>
#include <string.h>

#include "held.h"
#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/kernel/net/nl.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"

#define ADDRESS (INET6_ADDRSTRLEN + 9)
#define SCOPE	"/" APP_SCOPE_PREFIX

static json_t *end_of(json_t *entry, size_t i)
{
	return json_array_get(json_object_get(entry, "ends"), i);
}

static bool is_unix(json_t *entry)
{
	return strcmp(field_text(entry, "kind"), "unix") == 0;
}

static bool is_tcp(json_t *entry)
{
	return strcmp(field_text(entry, "kind"), "tcp") == 0;
}

/* Index an endpoint by its inode number. */
static void set_by(json_t *index, uint32_t inode, json_t *end)
{
	char key[16];

	snprintf(key, sizeof(key), "%u", inode);
	json_object_set(index, key, end);
}

static json_t *get_by(json_t *index, uint32_t inode)
{
	char key[16];

	snprintf(key, sizeof(key), "%u", inode);
	return json_object_get(index, key);
}

/* ---- UNIX sockets: find the peers ---- */

/* `arg` maps the inode of a connection's first endpoint to its second endpoint. */
static int record_unix_peer(const struct nlmsghdr *nlh, void *arg)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	json_t *other = get_by(arg, m->udiag_ino);
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*m)) if (other && mnl_attr_get_type(a) == UNIX_DIAG_PEER)
		json_object_set_new(other, "inode", json_integer(mnl_attr_get_u32(a)));
	return MNL_CB_OK;
}

static void find_pairs(json_t *entries)
{
	struct unix_diag_req body = {.udiag_states = ~0U, .udiag_show = UDIAG_SHOW_PEER};
	struct sock_diag_request request;
	json_t *others = json_object(), *entry;
	struct nl *nl = nullptr;
	size_t i;

	json_array_foreach(entries, i, entry) if (is_unix(entry))
		set_by(others, (uint32_t)field_int(end_of(entry, 0), "inode"), end_of(entry, 1));
	if (json_object_size(others) && nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		nl_dump(nl, sock_diag_unix(&request, NLM_F_DUMP, body), nullptr, record_unix_peer, others);
	nl_close(nl);
	json_decref(others);
}

/* ---- TCP: find the owning processes ---- */

struct search {
	json_t *by_name;  /* "LOCAL REMOTE" addresses -> endpoint */
	json_t *by_inode; /* socket inode -> endpoint */
};

static void name_address(const struct ipaddr *a, uint16_t port, char out[ADDRESS])
{
	char text[INET6_ADDRSTRLEN] = "";

	inet_ntop(ipaddr_af(a), a->addr, text, sizeof(text));
	snprintf(out, ADDRESS, a->family == DIP_INET6 ? "[%s]:%u" : "%s:%u", text, port);
}

static void index_tcp_socket(void *arg, const struct sockdiag_sock *s)
{
	char own[ADDRESS], other[ADDRESS], name[2 * ADDRESS];
	struct search *search = arg;
	json_t *end;

	if (!ipaddr_loopback(&s->addr))
		return;
	name_address(&s->addr, s->port, own);
	name_address(&s->raddr, s->rport, other);
	snprintf(name, sizeof(name), "%s %s", own, other);
	end = json_object_get(search->by_name, name);
	if (end && s->inode)
		set_by(search->by_inode, s->inode, end);
	if (end && (s->inode || s->unsent || !(1U << s->state & SOCKDIAG_CLOSED)))
		json_object_set_new(end, "is_open",
				    json_boolean(s->inode || !(1U << s->state & SOCKDIAG_CLOSED)));
}

/*
 * Returns false if the end on this node is closed and has delivered everything. ssi-streams keeps such a connection for a
 * minute or two. A closed socket that still has data stays here when its application migrates.
 */
static bool is_in_use(json_t *entry, const char *node)
{
	bool is_used = true;

	for (size_t i = 0; i < 2; i++) {
		json_t *end = end_of(entry, i), *is_open = json_object_get(end, "is_open");

		if (field_equals(end, "node", node) && field_equals(entry, "state", "flows")) {
			is_used &= is_open != nullptr;
			if (json_is_false(is_open)) {
				json_object_set_new(end, "app", json_string(""));
				json_object_set_new(entry, "state", json_string(HELD_CLOSES));
			}
		}
		json_object_del(end, "is_open");
	}
	return is_used;
}

static void omit_closed(json_t *entries, const char *node)
{
	json_auto_t *all = json_copy(entries);
	json_t *entry;
	size_t i;

	json_array_clear(entries);
	json_array_foreach(all, i, entry) if (!is_tcp(entry) || is_in_use(entry, node))
		json_array_append(entries, entry);
}

static void record_owner_pid(void *arg, int pid, uint32_t inode)
{
	const struct search *search = arg;
	json_t *end = get_by(search->by_inode, inode);

	if (end && !field_int(end, "pid"))
		json_object_set_new(end, "pid", json_integer(pid));
}

/* A connected datagram socket has no credentials of its peer. */
static void index_unknown_peers(json_t *entries, json_t *by_inode)
{
	json_t *entry;
	size_t i;

	json_array_foreach(entries, i, entry)
	{
		json_t *end = end_of(entry, 1);

		if (is_unix(entry) && field_int(end, "inode") && !field_int(end, "pid"))
			set_by(by_inode, (uint32_t)field_int(end, "inode"), end);
	}
}

/* Scan all processes once, and only if the list has a connection that needs it. */
static void find_holders(json_t *entries, const char *node)
{
	struct search s = {json_object(), json_object()};
	struct sockdiag *diag = nullptr;
	char name[2 * ADDRESS];
	json_t *entry;
	size_t i;

	json_array_foreach(entries, i, entry) for (size_t e = 0; e < 2 && is_tcp(entry); e++)
	{
		snprintf(name, sizeof(name), "%s %s", field_text(end_of(entry, e), "address"),
			 field_text(end_of(entry, !e), "address"));
		json_object_set(s.by_name, name, end_of(entry, e));
	}
	if (json_object_size(s.by_name) && sockdiag_open(&diag) == 0 &&
	    sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_ALL & ~SOCKDIAG_LISTEN, index_tcp_socket, &s) == 0)
		omit_closed(entries, node);
	index_unknown_peers(entries, s.by_inode);
	if (json_object_size(s.by_inode) && cgroup_root())
		sockdiag_holders(cgroup_root(), record_owner_pid, &s);
	sockdiag_close(diag);
	json_decref(s.by_name);
	json_decref(s.by_inode);
}

/* ---- program and application names ---- */

/* Read the first line of /proc/PID/`file` that starts with `begin`, or "" if there is none. */
static void read_line(int pid, const char *file, const char *begin, char *out, int size)
{
	char path[64];
	bool found = false;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, file);
	f = fopen(path, "re");
	while (f && !found && fgets(out, size, f))
		found = strncmp(out, begin, strlen(begin)) == 0;
	if (f)
		fclose(f);
	out[found ? strcspn(out, "\n") : 0] = '\0';
}

static void name_end(json_t *end)
{
	int pid = (int)field_int(end, "pid");
	char comm[32] = "", cgroup[512] = "", *app, *scope;

	json_object_del(end, "pid");
	if (pid <= 0)
		return;
	read_line(pid, "comm", "", comm, sizeof(comm));
	json_object_set_new(end, "program", jsonline_string(comm, sizeof(comm)));
	read_line(pid, "cgroup", "0::", cgroup, sizeof(cgroup));
	app = strstr(cgroup, SCOPE);
	scope = app ? strstr(app, APP_SCOPE_SUFFIX) : nullptr;
	if (!*field_text(end, "app") && scope) {
		*scope = '\0';
		app_scope_undo(app);
		json_object_set_new(end, "app", json_string(app + strlen(SCOPE)));
		json_object_set_new(end, "stayed", json_true());
	}
}

/*
 * Build a key that does not depend on the order of the endpoints. If two connected applications have left
 * the same node, each socket is the first endpoint of one entry.
 */
static void set_key(json_t *entry)
{
	json_t *a = end_of(entry, 0), *b = end_of(entry, 1), *key;
	json_int_t first = field_int(a, "inode"), second = field_int(b, "inode");

	if (is_unix(entry))
		key = json_sprintf("%s %lld %lld", field_text(b, "node"), first < second ? first : second,
				   first < second ? second : first);
	else
		key = json_sprintf("%s %s", field_text(a, "address"), field_text(b, "address"));
	json_object_set_new(entry, "key", key);
	if (first > second)
		json_object_set_new(entry, "ends", json_pack("[OO]", b, a));
	json_object_del(a, "inode");
	json_object_del(b, "inode");
}

void relay_annotate_endpoint_owners(json_t *entries, const char *node)
{
	json_t *entry;
	size_t i;

	find_pairs(entries);
	find_holders(entries, node);
	relay_annotate_pipe_pids(entries);
	json_array_foreach(entries, i, entry)
	{
		name_end(end_of(entry, 0));
		name_end(end_of(entry, 1));
		if (!json_object_get(entry, "key")) /* ssi-streams provides the key for pipes */
			set_key(entry);
	}
}
