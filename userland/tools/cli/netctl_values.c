/* SPDX-License-Identifier: GPL-2.0 */
/* Validate netctl's command-line values and convert them to request arguments. */
#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/units.h"
#include "userland/tools/netctl.h"

static constexpr int RATE_MIN = 100000; /* netd accepts no lower --bandwidth */

static bool is_addr(const char *text)
{
	struct in6_addr a;

	return inet_pton(AF_INET, text, &a) == 1 || inet_pton(AF_INET6, text, &a) == 1;
}

/* Convert an address to the canonical form that netd uses, since IPv6 addresses have many spellings. */
static bool put_addr(char *out, socklen_t size, const char *text)
{
	int family = strchr(text, ':') ? AF_INET6 : AF_INET;
	struct in6_addr a;

	return inet_pton(family, text, &a) == 1 && inet_ntop(family, &a, out, size);
}

/* Parse a string that consists only of a decimal number up to `max`. Returns -1 otherwise. */
static int64_t number(const char *text, int64_t max)
{
	char *end;
	long long v;

	if (!isdigit((unsigned char)*text))
		return -1;
	errno = 0;
	v = strtoll(text, &end, 10);
	return *end || errno || v > max ? -1 : v;
}

int64_t netctl_seconds(const char *text)
{
	int64_t ms = units_ms(text, 1000);

	return ms < 0 || ms > INT32_MAX * 86400000LL ? -1 : (ms + 999) / 1000;
}

int64_t netctl_rate(const char *text)
{
	const size_t len = strlen(text);
	_free_ char *size = must(strndup(text, len > 2 && !strcmp(text + len - 2, "/s") ? len - 2 : len));

	/* In a rate, "b" usually means bits. */
	return !strstr(text, "b/s") && units_bytes(size) >= RATE_MIN ? units_bytes(size) : -1;
}

int64_t netctl_milliseconds(const char *text)
{
	int64_t ms = units_ms(text, 0);

	return ms > 0 && ms <= INT32_MAX ? ms : -1;
}

int netctl_signal_number(const char *text)
{
	int64_t n = number(text, SIGRTMAX);
	int i;

	if (n > 0)
		return (int)n;
	if (!strncasecmp(text, "SIG", 3))
		text += 3;
	for (i = 1; i < SIGRTMIN; i++) {
		const char *name = sigabbrev_np(i);

		if (name && !strcasecmp(name, text))
			return i;
	}
	return -1;
}

static bool is_name(const char *text, size_t len)
{
	size_t i;

	for (i = 0; i < len; i++)
		if (!isalnum((unsigned char)text[i]) && !strchr("._-", text[i]))
			return false;
	return len > 0 && len < 64 && isalnum((unsigned char)text[0]);
}

/* Accept NAME, or NAME@NODE for a backend of a load-balanced port. */
static bool is_app(const char *text)
{
	const char *at = strchr(text, '@');

	return is_name(text, at ? (size_t)(at - text) : strlen(text)) &&
	       (!at || is_name(at + 1, strlen(at + 1)));
}

/* ---- [VIP]:PORT[/udp] ---- */

struct port_text {
	char vip[64];	/* empty if not given */
	int port, last; /* `last` is the end of a range, or 0 */
	const char *proto;
};

/* Parse the text after the host's colon: PORT[-LAST][/tcp|/udp]. */
static bool split_port(const char *text, struct port_text *out)
{
	const char *slash = strchr(text, '/');
	char digits[16], *dash;
	size_t len = slash ? (size_t)(slash - text) : strlen(text);

	out->proto = slash ? slash + 1 : "tcp";
	if (len >= sizeof(digits) || (strcmp(out->proto, "tcp") && strcmp(out->proto, "udp")))
		return false;
	memcpy(digits, text, len);
	digits[len] = '\0';
	dash = strchr(digits, '-');
	out->last = dash ? number(dash + 1, 65535) : 0;
	if (dash)
		*dash = '\0';
	out->port = number(digits, 65535);
	return out->port > 0 && (!dash || out->last > 0);
}

static bool split_service(const char *text, struct port_text *out)
{
	const char *host = text, *colon = strrchr(text, ':');
	char addr[64];
	size_t len;

	if (!colon)
		return false;
	len = colon - host;
	if (len >= 2 && host[0] == '[' && colon[-1] == ']') {
		host++;
		len -= 2;
	} else if (memchr(host, ':', len)) {
		return false; /* an IPv6 address must be in brackets */
	}
	if (len >= sizeof(addr))
		return false;
	memcpy(addr, host, len);
	addr[len] = *out->vip = '\0';
	return (!len || put_addr(out->vip, sizeof(out->vip), addr)) && split_port(colon + 1, out);
}

static bool put_port(json_t *args, const struct port_text *p)
{
	if (*p->vip)
		json_object_set_new(args, "vip", json_string(p->vip));
	json_object_set_new(args, "port", json_integer(p->port));
	if (p->last)
		json_object_set_new(args, "last", json_integer(p->last));
	json_object_set_new(args, "proto", json_string(p->proto));
	return true;
}

bool netctl_put_port(json_t *args, const char *text)
{
	struct port_text p;

	if (split_service(text, &p) && !p.last)
		return put_port(args, &p);
	print_error(EXIT_USAGE, "use :PORT, VIP:PORT or [VIP6]:PORT, and append /udp for UDP",
		    "bad port '%s'", text);
	return false;
}

bool netctl_put_ports(json_t *args, const char *text)
{
	struct port_text p;

	if (!split_service(text, &p) || !p.last)
		return netctl_put_port(args, text);
	if (p.last >= p.port)
		return put_port(args, &p);
	print_error(EXIT_USAGE, "put the lower port first", "the port range %d-%d is reversed", p.port,
		    p.last);
	return false;
}

/* ---- APP|[VIP]:PORT[/udp]|pid:[NODE/]PID ---- */

static bool split_pid(const char *text, char node[64], int64_t *pid)
{
	const char *slash = strchr(text, '/');
	size_t len = slash ? (size_t)(slash - text) : 0;

	if (slash && !is_name(text, len))
		return false;
	memcpy(node, text, len);
	node[len] = '\0';
	*pid = number(slash ? slash + 1 : text, INT32_MAX);
	return *pid > 0;
}

bool netctl_put_what(json_t *args, const char *text)
{
	struct port_text p;
	char node[64];
	int64_t pid;

	if (!strncmp(text, "pid:", 4) && split_pid(text + 4, node, &pid)) {
		json_object_set_new(args, "pid", json_integer(pid));
		if (*node)
			json_object_set_new(args, "pid_node", json_string(node));
		return true;
	}
	if (is_app(text)) {
		json_object_set_new(args, "app", json_string(text));
		return true;
	}
	if (split_service(text, &p) && !p.last)
		return put_port(args, &p);
	print_error(EXIT_USAGE, "use APP, [VIP]:PORT[/udp] or pid:[NODE/]PID",
		    "'%s' is not an application name, port or PID", text);
	return false;
}

/* ---- addresses ---- */

void netctl_put_addr(json_t *args, const char *text)
{
	char canonical[INET6_ADDRSTRLEN];

	json_object_set_new(args, "addr",
			    json_string(put_addr(canonical, sizeof(canonical), text) ? canonical : text));
}

bool netctl_put_addr_len(json_t *args, const char *text)
{
	const char *slash = strchr(text, '/');
	_free_ char *addr = must(strndup(text, strcspn(text, "/")));
	int64_t len = slash ? number(slash + 1, strchr(addr, ':') ? 128 : 32) : -1;

	if (!is_addr(addr) || len < 0) {
		print_error(EXIT_USAGE, "use ADDR/LEN, for example 10.77.0.100/24", "bad address '%s'", text);
		return false;
	}
	netctl_put_addr(args, addr);
	json_object_set_new(args, "prefix", json_integer(len));
	return true;
}

bool netctl_put_peer(json_t *args, const char *text)
{
	struct port_text p = {.port = 0};
	bool plain = is_addr(text);

	if (!plain && (!split_service(text, &p) || !*p.vip || strchr(text, '/'))) {
		print_error(EXIT_USAGE, "use ADDR, ADDR:PORT or [ADDR6]:PORT", "bad address '%s'", text);
		return false;
	}
	json_object_set_new(args, "addr", json_string(plain ? text : p.vip));
	if (p.port)
		json_object_set_new(args, "port", json_integer(p.port));
	return true;
}

/* Split text that is not an IP address into a host name and an optional port. */
static bool split_host(const char *text, char host[256], struct port_text *port)
{
	const char *colon = strchr(text, ':');
	size_t len = strcspn(text, ":");

	memcpy(host, text, len < 255 ? len : 255);
	host[len < 255 ? len : 255] = '\0';
	*port = (struct port_text){.port = 0};
	return len > 0 && len < 255 && !strpbrk(text, "/[] ") &&
	       (!colon || (split_port(colon + 1, port) && !port->last));
}

bool netctl_put_host(json_t *args, const char *text)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG};
	struct addrinfo *found = nullptr;
	char host[256], addr[64];
	struct port_text port;
	int err;

	if (strspn(text, "0123456789.:/") == strlen(text) || strchr(text, '[') || is_addr(text) ||
	    !split_host(text, host, &port))
		return netctl_put_peer(args, text);
	err = getaddrinfo(host, nullptr, &hints, &found);
	if (!err)
		err = getnameinfo(found->ai_addr, found->ai_addrlen, addr, sizeof(addr), nullptr, 0,
				  NI_NUMERICHOST);
	if (found)
		freeaddrinfo(found);
	if (err) {
		print_error(EXIT_USAGE, "specify an IP address, or check the name with `getent hosts`",
			    "cannot resolve '%s': %s", host, gai_strerror(err));
		return false;
	}
	json_object_set_new(args, "addr", json_string(addr));
	if (port.port)
		json_object_set_new(args, "port", json_integer(port.port));
	return true;
}

/* ---- validating single values ---- */

static bool is_choice(const char *choices, const char *text)
{
	size_t len = strlen(text);
	const char *p = choices;

	while (p && *p) {
		size_t n = strcspn(p, "|");

		if (n == len && !strncmp(p, text, n))
			return true;
		p += n + (p[n] == '|');
	}
	return false;
}

static bool is_interface(const char *text)
{
	const char *colon = strchr(text, ':'), *dev = colon ? colon + 1 : text;
	size_t len = strlen(dev);

	return (!colon || is_name(text, colon - text)) && len > 0 && len < 16 && !strpbrk(dev, "/ \t\n:");
}

/* Accept a comma-separated list of [NODE:]IF. */
static bool is_interfaces(const char *text)
{
	_free_ char *copy = must(strdup(text));
	char *part, *rest = copy;

	while ((part = strsep(&rest, ",")))
		if (!is_interface(part))
			return false;
	return true;
}

static bool is_mac(const char *text)
{
	unsigned int b[6];
	char end;

	return strlen(text) == 17 &&
	       sscanf(text, "%2x:%2x:%2x:%2x:%2x:%2x%c", &b[0], &b[1], &b[2], &b[3], &b[4], &b[5], &end) == 6;
}

static bool is_name_list(const char *text)
{
	size_t len = strcspn(text, ",");

	return is_name(text, len) && (!text[len] || is_name_list(text + len + 1));
}

const char *netctl_validate_value(enum value_kind kind, const char *choices, const char *text)
{
	static char remedy[160];

	switch (kind) {
	case VALUE_NODE:
		return is_name(text, strlen(text)) ? nullptr
						   : "node names consist of letters, digits, '.', '_' and "
						     "'-'; see `netctl nodes`";
	case VALUE_NODES:
		return is_name_list(text) ? nullptr : "specify all, or node names separated by commas";
	case VALUE_APP:
	case VALUE_DATA_APP:
		return is_app(text) ? nullptr : "specify an application name; see `netctl apps`";
	case VALUE_VOLUME:
		return is_app(text) && !strchr(text, '@')
			       ? nullptr
			       : "volume names consist of 1 to 63 letters, digits, '.', '_' and '-'";
	case VALUE_SERVICE:
		return is_app(text) && !strchr(text, '@') ? nullptr
							  : "service names consist of letters, digits, '.', "
							    "'_' and '-'; see `netctl services`";
	case VALUE_ANY:
		return nullptr;
	case VALUE_VIP:
	case VALUE_ADDR:
		return is_addr(text) ? nullptr : "specify an IP address";
	case VALUE_IF:
		return is_interfaces(text) ? nullptr : "specify INTERFACE or NODE:INTERFACE";
	case VALUE_MAC:
		return is_mac(text) ? nullptr : "specify a MAC address such as 02:00:5e:00:00:01";
	case VALUE_NUMBER:
		return number(text, INT64_MAX) >= 0 ? nullptr : "specify a whole number";
	case VALUE_TIME:
		return netctl_seconds(text) >= 0 ? nullptr : "specify a duration such as 90s, 2.5m, 1h or 7d";
	case VALUE_PERIOD:
		return netctl_seconds(text) > 0 ? nullptr
						: "specify a duration above 0, such as 90s, 2.5m, 1h or 7d";
	case VALUE_FREEZE_TIME:
		return netctl_milliseconds(text) > 0
			       ? nullptr
			       : "specify a duration above 0 with its unit, such as 200ms or 1.5s";
	case VALUE_RATE:
		return netctl_rate(text) > 0 ? nullptr
					     : "specify bytes per second, at least 100kB, such as 50M";
	case VALUE_SIGNAL:
		return netctl_signal_number(text) > 0 ? nullptr
						      : "specify a signal such as TERM or 15; see `kill -l`";
	case VALUE_LOSS:
		return kind_is_loss(kind_from_name(text)) ? nullptr : "specify " LOSS_TEXT;
	case VALUE_CHOICE:
		if (is_choice(choices, text))
			return nullptr;
		snprintf(remedy, sizeof(remedy), "specify one of %s", choices);
		return remedy;
	default:
		return *text ? nullptr : "the value must not be empty";
	}
}

static bool put_client(json_t *args, const char *text)
{
	json_t *peer;

	if (is_addr(text)) {
		json_object_set_new(args, "client", json_string(text));
		return true;
	}
	peer = json_object();
	if (!netctl_put_peer(peer, text)) {
		json_decref(peer);
		return false;
	}
	json_object_set(args, "client", json_object_get(peer, "addr"));
	json_object_set(args, "client_port", json_object_get(peer, "port"));
	json_decref(peer);
	return true;
}

bool netctl_put_flow(json_t *args, const char *const *words)
{
	if (!put_client(args, words[0]) || !netctl_put_port(args, words[1]))
		return false;
	if (!json_object_get(args, "vip")) {
		print_error(EXIT_USAGE, "use VIP:PORT", "'%s' does not include a VIP", words[1]);
		return false;
	}
	if (words[2])
		json_object_set_new(args, "proto", json_string(words[2]));
	return true;
}
