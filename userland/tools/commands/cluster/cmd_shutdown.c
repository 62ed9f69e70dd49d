// SPDX-License-Identifier: GPL-2.0
/* netctl shutdown: stop all applications in order, and optionally power the nodes off. */
#include <stdio.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_text.h"

static void print_progress(struct netctl *c, json_t *event)
{
	if (!c->json)
		fprintf(stderr, "  %s stopped, %lld left\n", field_or_dash(event, "app"),
			field_int(event, "left"));
}

static void print_result(json_t *o)
{
	_free_ char *nodes = table_text(json_object_get(o, "powered_off"), 0);

	if (field_true(o, "cancelled"))
		puts(field_true(o, "changed") ? "the shutdown is cancelled, and the services are starting"
					      : "unchanged");
	else if (json_array_size(json_object_get(o, "powered_off")))
		printf("the cluster is shut down; powering off %s\n", nodes);
	else if (!field_true(o, "incomplete"))
		puts("the cluster is shut down; the services start again after the next boot or `netctl "
		     "shutdown --cancel`");
}

static void warn_of_timeout(json_t *apps)
{
	for (size_t i = 0; i < json_array_size(apps); i++)
		fprintf(stderr,
			"netctl: warning: %s was killed at the end of --timeout, and may have lost data\n",
			json_string_value(json_array_get(apps, i)));
}

static int run_shutdown(struct netctl *c)
{
	const bool poweroff = netctl_option(c, "poweroff"), cancel = netctl_option(c, "cancel");
	const char *timeout = netctl_option(c, "timeout");
	_free_ char *unreached = nullptr;
	json_auto_t *result = nullptr;
	json_t *o;
	int r;

	if ((poweroff || timeout) && cancel)
		return print_error(EXIT_USAGE, "use one of them", "--%s cannot be combined with --cancel",
				   poweroff ? "poweroff" : "timeout");
	netctl_notice_on_interrupt(c,
				   "netctl: the shutdown continues; end it with `netctl shutdown --cancel`");
	r = netctl_request(c, "shutdown",
			   json_pack("{sb sb so*}", "poweroff", poweroff, "cancel", cancel, "timeout_s",
				     timeout ? json_integer(netctl_seconds(timeout)) : nullptr),
			   print_progress, &result);
	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	service_warn_of_kills(o);
	warn_of_timeout(json_object_get(o, "timed_out"));
	if (!netctl_json(c, result))
		print_result(o);
	if (field_true(o, "incomplete"))
		r = c->json ? EXIT_FAILED
			    : print_error(EXIT_FAILED, "see `netctl apps` and `netctl volumes`",
					  "some nodes have not released their applications or volumes within "
					  "--timeout");
	if (!json_array_size(json_object_get(o, "unreached")))
		return r;
	unreached = table_text(json_object_get(o, "unreached"), 0);
	return c->json ? EXIT_FAILED
		       : print_error(EXIT_FAILED, "power them off by hand",
				     "these nodes have not confirmed the power-off: %s", unreached);
}

const struct netctl_command cmd_shutdown = {
	.name = "shutdown",
	.summary = "stop all applications in order until the nodes have booted again",
	.options = {{"poweroff", nullptr, VALUE_NONE, nullptr, "then power off all nodes except witnesses"},
		    {"timeout", "TIME", VALUE_PERIOD, nullptr,
		     "kill the applications that still run after TIME"},
		    {"cancel", nullptr, VALUE_NONE, nullptr, "start the services again without a boot"}},
	.run = run_shutdown,
};
