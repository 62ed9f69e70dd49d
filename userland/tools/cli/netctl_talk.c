/* SPDX-License-Identifier: GPL-2.0 */
/* Send netctl's requests to netd and print the replies in the common formats. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/tools/netctl.h"
#include "userland/lib/util/text/guard.h"

void netctl_reserve_stdio(void)
{
	int fd;

	do
		fd = open("/dev/null", O_RDONLY);
	while (fd >= 0 && fd <= STDERR_FILENO);
	if (fd >= 0)
		close(fd);
}

/* ---- messages during long requests ---- */

static constexpr int SLOW_S = 2;

/* Preformatted messages for the signal handlers. They include the newline and are truncated to fit. */
static char slow_text[160], interrupt_text[160];

static void make_line(char line[160], const char *fmt, va_list ap)
{
	int n = vsnprintf(line, 159, fmt, ap);

	strcpy(line + (n < 159 ? n : 158), "\n");
}

static void write_stderr(const char *line)
{
	if (write(STDERR_FILENO, line, strlen(line)) < 0)
		return; /* nothing can be done if stderr is closed */
}

static void on_slow_alarm(int sig)
{
	write_stderr(slow_text);
}

void netctl_slow(const struct netctl *c, const char *fmt, ...)
{
	const struct sigaction action = {.sa_handler = on_slow_alarm, .sa_flags = SA_RESTART};
	va_list ap;

	if (c->json)
		return;
	va_start(ap, fmt);
	make_line(slow_text, fmt, ap);
	va_end(ap);
	sigaction(SIGALRM, &action, nullptr);
	alarm(SLOW_S);
}

/* Set the SIGINT handler, unless a calling script has set SIGINT to be ignored. */
static void set_sigint_handler(void (*handler)(int sig))
{
	if (signal(SIGINT, handler) == SIG_IGN)
		signal(SIGINT, SIG_IGN);
}

static void on_sigint(int sig)
{
	write_stderr(interrupt_text);
	_exit(128 + sig);
}

void netctl_notice_on_interrupt(const struct netctl *c, const char *fmt, ...)
{
	va_list ap;

	if (c->json)
		return;
	va_start(ap, fmt);
	make_line(interrupt_text, fmt, ap);
	va_end(ap);
	set_sigint_handler(on_sigint);
}

/* ---- requests ---- */

struct event_arg {
	struct netctl *c;
	netctl_event_fn *event;
};

static void on_event(void *arg, json_t *event)
{
	struct event_arg *e = arg;

	if (!e->c->json)
		guard_reply(event);
	if (json_object_get(event, "waiting")) {
		set_sigint_handler(
			SIG_DFL); /* the operation has not started, so Ctrl-C leaves nothing running */
		if (!e->c->json)
			fprintf(stderr, "netctl: the cluster has no quorum, waiting for one ...\n");
	} else if (field_string(event, "user_note")) {
		if (!e->c->json)
			fprintf(stderr, "note: %s\n", field_text(event, "user_note"));
	} else if (e->event) {
		e->event(e->c, event);
	}
}

int netctl_no_answer(int err)
{
	switch (err) {
	case -ENOENT:
	case -ECONNREFUSED:
		return print_error(
			EXIT_NO_NETD,
			"start it with `systemctl start netd`; see `journalctl -u netd` for why it stopped",
			"netd is not running");
	case -EACCES:
	case -EPERM:
		return print_error(EXIT_FAILED, "run netctl as root, or join the group netssi",
				   "no access to %s", netdclient_path());
	case -EPIPE:
		return print_error(EXIT_NO_NETD,
				   "see `journalctl -u netd`, and check the cluster's state before repeating "
				   "the command",
				   "netd closed the connection without replying");
	case -EPROTO:
		return print_error(EXIT_FAILED, "compare the versions with `netctl version`",
				   "cannot parse the reply from netd");
	default:
		return print_error(EXIT_NO_NETD, "see `systemctl status netd`", "cannot talk to netd: %s",
				   strerror(-err));
	}
}

static bool fails_at_exit;

void netctl_fail_at_exit(void)
{
	fails_at_exit = true;
}

int netctl_pending_status(void)
{
	return fails_at_exit ? EXIT_FAILED : EXIT_OK;
}

void netctl_report_losses(const struct netctl *c, json_t *results)
{
	json_t *result;
	size_t i;

	json_array_foreach(results, i, result)
	{
		const char *loss = field_string(result, "unaccepted_loss");

		fails_at_exit |= loss != nullptr;
		if (loss && !c->json)
			print_error(EXIT_FAILED, "check the application; `netctl history` lists its losses",
				    "%s has lost state: %s", field_text(result, "app"), loss);
		netctl_report_losses(c, json_object_get(result, "moved") ?: json_object_get(result, "moves"));
	}
}

int netctl_call(struct netctl *c, const char *cmd, json_t *args, netctl_event_fn *event, json_t **answer)
{
	struct event_arg e = {c, event};
	int r;

	json_object_set_new(args, "accept", loss_set_to_json(c->accept));
	r = netdclient_call(cmd, args, on_event, &e, answer);
	alarm(0);
	set_sigint_handler(SIG_DFL);
	json_decref(args);
	if (r >= 0 && !c->json)
		guard_reply(*answer);
	if (r >= 0)
		netctl_report_losses(c, json_object_get(*answer, "result"));
	return r;
}

int netctl_status_of(json_t *answer)
{
	int code = field_int(answer, "code");

	if (json_object_get(answer, "result"))
		return EXIT_OK;
	if (code < EXIT_FAILED || code > EXIT_NO_NETD)
		code = EXIT_FAILED;
	return print_error_of(error_kind_of(answer), code,
			      *field_text(answer, "remedy") ? field_text(answer, "remedy") : REMEDY_NETD_LOG,
			      "%s", field_string(answer, "error"));
}

int netctl_request(struct netctl *c, const char *cmd, json_t *args, netctl_event_fn *event, json_t **result)
{
	json_t *answer = nullptr;
	int r;

	if (c->take_args) {
		alarm(0);
		json_object_set_new(args, "accept", loss_set_to_json(c->accept));
		*c->take_args = args;
		*result = json_array();
		return EXIT_OK;
	}
	r = netctl_call(c, cmd, args, event, &answer);
	r = r < 0 ? netctl_no_answer(r) : netctl_status_of(answer);
	if (r == EXIT_OK)
		*result = json_incref(json_object_get(answer, "result"));
	c->stale |= field_true(answer, "stale");
	json_decref(answer);
	return r;
}

int netctl_query(struct netctl *c, const char *cmd, json_t *args, json_t **result)
{
	json_t *answer = nullptr;
	int r = netctl_call(c, cmd, args, nullptr, &answer);

	r = r < 0 ? netctl_no_answer(r) : netctl_status_of(answer);
	*result = json_incref(json_object_get(answer, "result"));
	json_decref(answer);
	return r;
}

int netctl_check(struct netctl *c, const char *cmd, json_t *args)
{
	json_auto_t *result = nullptr;

	return netctl_query(c, cmd, args, &result);
}

int netctl_no_such_app(struct netctl *c, const char *name)
{
	return netctl_check(c, "app-absent", json_pack("{ss}", "app", name))
		       ?: print_error_of(KIND_NO_SUCH_APP, EXIT_FAILED,
					 "`netctl apps` lists the applications", "there is no application %s",
					 name);
}

void netctl_warn_if_stale(struct netctl *c)
{
	if (c->stale && !c->take)
		fputs("netctl: this may be out of date, because this node has no quorum or is behind; see "
		      "`netctl status`\n",
		      stderr);
	c->stale = false;
}

bool netctl_json(struct netctl *c, const json_t *result)
{
	if (c->take) {
		*c->take = json_incref((json_t *)result);
		return true;
	}
	if (c->json)
		print_json(stdout, result, c->pretty);
	return c->json;
}

void netctl_flush(void)
{
	if (print_finish(EXIT_OK, EXIT_FAILED))
		exit(EXIT_FAILED);
}

void netctl_show(struct netctl *c, const json_t *result, const struct table_column *columns, size_t n,
		 const char *none)
{
	netctl_warn_if_stale(c);
	if (netctl_json(c, result))
		return;
	if (json_array_size(result))
		table_print(stdout, result, columns, n);
	else
		printf("%s\n", none);
}

int netctl_list(struct netctl *c, const char *cmd, json_t *args, const struct table_column *columns, size_t n,
		const char *none)
{
	json_t *result = nullptr;
	int r = netctl_request(c, cmd, args, nullptr, &result);

	if (r != EXIT_OK)
		return r;
	netctl_show(c, result, columns, n, none);
	json_decref(result);
	return EXIT_OK;
}

static void print_notes(json_t *notes)
{
	for (size_t i = 0; i < json_array_size(notes); i++)
		fprintf(stderr, "note: %s\n", json_string_value(json_array_get(notes, i)));
}

int netctl_change(struct netctl *c, const char *cmd, json_t *args, const char *done, const char *field)
{
	json_t *result = nullptr, *first;
	int r = netctl_request(c, cmd, args, nullptr, &result);

	if (r != EXIT_OK)
		return r;
	first = json_array_get(result, 0);
	if (!netctl_json(c, result)) {
		print_notes(json_object_get(first, "service_notes"));
		print_notes(json_object_get(first, "data_notes"));
		if (field_string(first, "remaining"))
			fprintf(stderr, "note: %s still remains on this machine; see `journalctl -u netd`\n",
				field_text(first, "remaining"));
		if (json_is_false(json_object_get(first, "changed")))
			printf("unchanged\n");
		else if (field)
			printf("%s %s\n", done, field_text(first, field));
		else
			printf("%s\n", done);
	}
	json_decref(result);
	return EXIT_OK;
}
