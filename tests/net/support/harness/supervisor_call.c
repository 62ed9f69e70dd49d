// SPDX-License-Identifier: GPL-2.0
/*
 * Talk to an ssi-run supervisor in place of netd.
 *
 *   supervisor-call netd [NODE]  listen on netd.sock, print each request and grant every name that does
 *                                not start with "refused"
 *   supervisor-call NAME OP [KEY=VALUE...] [connect=ADDR:PORT | listen=PORT]
 *                                send one operation and print the reply; exit with 0 if it is "ok"
 *   supervisor-call NAME hello   print the hello message, which `ssi-run --keeper` needs on the target
 *   supervisor-call NAME watch   print the hello and all events until the supervisor disconnects
 *
 * With connect or listen, a TCP socket is passed to the supervisor with the operation. A numeric VALUE is
 * sent as a number and "true" as a boolean. With keep=1 the program then prints events until an "exited"
 * event or EOF.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/proto/supervisor/supervisor.h"

#define NETD_SOCKET "/run/netssi/netd.sock"
#define PATIENCE_S  20

static void die(const char *what)
{
	fprintf(stderr, "supervisor-call: %s: %s\n", what, strerror(errno));
	exit(1);
}

static void print(json_t *o)
{
	json_dumpf(o, stdout, JSON_COMPACT);
	puts("");
	fflush(stdout);
}

static int unix_connect(const char *name)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	snprintf(sa.sun_path, sizeof(sa.sun_path), SUPERVISOR_DIR "/%s", name);
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0)
		die(sa.sun_path);
	return fd;
}

static int tcp_listen(const char *port)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
	int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1, got;

	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || listen(fd, 1) < 0)
		die(port);
	got = accept(fd, NULL, NULL);
	close(fd);
	return got;
}

static int tcp_connect(char *where)
{
	struct sockaddr_in sa = {.sin_family = AF_INET};
	char *colon = strrchr(where, ':');
	time_t end = time(NULL) + PATIENCE_S;
	int fd;

	*colon = '\0';
	inet_pton(AF_INET, where, &sa.sin_addr);
	sa.sin_port = htons((uint16_t)atoi(colon + 1));
	for (;;) {
		fd = socket(AF_INET, SOCK_STREAM, 0);
		if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0)
			return fd;
		if (time(NULL) > end)
			die(where);
		close(fd);
		usleep(10000);
	}
}

static json_t *value_of(const char *text)
{
	char *end;
	long long n = strtoll(text, &end, 10);

	if (strcmp(text, "true") == 0)
		return json_true();
	return *text && !*end ? json_integer(n) : json_string(text);
}

/* Returns the next reply, or NULL at EOF. Prints the events before it if `events` is set. */
static json_t *read_reply(struct jsonline *j, bool events)
{
	json_t *o;

	while (jsonline_recv(j, &o) > 0) {
		if (json_object_get(o, "ok") || json_object_get(o, "error"))
			return o;
		if (events)
			print(o);
		json_decref(o);
	}
	return NULL;
}

static void until_exited(struct jsonline *j)
{
	json_t *o;

	while (jsonline_recv(j, &o) > 0) {
		const char *kind = json_string_value(json_object_get(json_object_get(o, "event"), "kind"));
		int end = kind && strcmp(kind, "exited") == 0;

		print(o);
		json_decref(o);
		if (end)
			return;
	}
}

static int call(const char *name, const char *op, char **args)
{
	json_t *rq = json_pack("{si ss}", "id", 1, "op", op), *o;
	struct jsonline j;
	int fd = -1, keep = 0, ok;

	for (; *args; args++) {
		char *value = strchr(*args, '=');

		if (!value)
			die(*args);
		*value++ = '\0';
		if (strcmp(*args, "listen") == 0)
			fd = tcp_listen(value);
		else if (strcmp(*args, "connect") == 0)
			fd = tcp_connect(value);
		else if (strcmp(*args, "keep") == 0)
			keep = 1;
		else
			json_object_set_new(rq, *args, value_of(value));
	}
	jsonline_init(&j, unix_connect(name));
	if (strcmp(op, "hello") == 0) {
		if (jsonline_recv(&j, &o) <= 0)
			die(name);
		print(json_object_get(o, "hello"));
		return 0;
	}
	if (strcmp(op, "watch") == 0) {
		until_exited(&j);
		return 0;
	}
	if (fd >= 0)
		json_object_set_new(rq, "fd", json_true());
	if (jsonline_send(&j, rq, &fd, fd >= 0) < 0)
		die(name);
	if (fd >= 0)
		close(fd);
	o = read_reply(&j, keep);
	if (!o)
		die("no answer");
	print(o);
	ok = json_object_get(o, "ok") != NULL;
	if (keep && ok)
		until_exited(&j);
	return !ok;
}

/* ---- Mock netd ---- */

static void grant(struct jsonline *client, json_t *args, const char *node)
{
	const char *name = json_string_value(json_object_get(args, "name"));
	struct jsonline k;
	json_t *o;

	jsonline_init(&k, unix_connect(name));
	o = json_pack("{si ss ss}", "id", 1, "op", "go", "node", node);
	jsonline_send(&k, o, NULL, 0);
	json_decref(o);
	o = read_reply(&k, false);
	if (o)
		print(o);
	json_decref(o);
	jsonline_close(&k);
	o = json_pack("{s[{ssss}]}", "result", "name", name, "node", node);
	jsonline_send(client, o, NULL, 0);
	json_decref(o);
}

static void refuse(struct jsonline *client)
{
	json_t *o = json_pack("{sssiss}", "error", "refused: an application of this name runs on n9", "code",
			      1, "remedy", "choose another with --name");

	jsonline_send(client, o, NULL, 0);
	json_decref(o);
}

[[noreturn]] static void as_netd(const char *node)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX, .sun_path = NETD_SOCKET};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	mkdir("/run/netssi", 0755);
	unlink(NETD_SOCKET);
	if (bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || listen(fd, 8) < 0)
		die(NETD_SOCKET);
	for (;;) {
		struct jsonline client;
		const char *name;
		json_t *o, *args;

		jsonline_init(&client, accept(fd, NULL, NULL));
		if (jsonline_recv(&client, &o) <= 0) {
			jsonline_close(&client);
			continue;
		}
		print(o);
		args = json_object_get(o, "args");
		name = json_string_value(json_object_get(args, "name"));
		if (name && strncmp(name, "refused", 7) == 0)
			refuse(&client);
		else if (name)
			grant(&client, args, node);
		json_decref(o);
		jsonline_close(&client);
	}
}

int main(int argc, char **argv)
{
	if (argc >= 2 && strcmp(argv[1], "netd") == 0)
		as_netd(argc > 2 ? argv[2] : "n1");
	if (argc < 3) {
		fprintf(stderr, "usage: supervisor-call netd [NODE] | NAME OP [KEY=VALUE...]\n");
		return 2;
	}
	return call(argv[1], argv[2], argv + 3);
}
