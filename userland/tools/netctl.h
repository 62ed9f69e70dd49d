/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of netctl. One command table drives dispatch, argument parsing, --help and
 * completion, and a unit test checks the manual page against it. Each cmd_*.c file has the commands for one
 * kind of object. A command builds a request, sends it to netd and prints the reply, either as JSON or as
 * text derived from that JSON.
 */
#ifndef SSI_NETCTL_H
#define SSI_NETCTL_H

#include <jansson.h>
#include <stdint.h>

#include "userland/lib/util/text/table.h"
#include "userland/lib/util/json/error_kind.h"

/* Exit statuses. netd uses the same codes in its error replies. */
enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_NO_QUORUM = 3, EXIT_NO_NETD = 4 };

#define NETCTL_ARGS    4
#define NETCTL_OPTIONS 15

/* The type of a value, which determines how it is validated and completed. */
enum value_kind {
	VALUE_NONE, /* a flag without a value */
	VALUE_TEXT,
	VALUE_ANY, /* like VALUE_TEXT, but may be empty */
	VALUE_NODE,
	VALUE_NODES, /* all, or a comma-separated list */
	VALUE_SETTING,
	VALUE_APP,
	VALUE_SERVICE,
	VALUE_VOLUME,
	VALUE_DATA_APP, /* an application that has data directories, and need not be running */
	VALUE_VIP,	/* an existing VIP */
	VALUE_ADDR,	/* IP address */
	VALUE_ADDR_LEN, /* ADDR/LEN */
	VALUE_IF,	/* comma-separated list of [NODE:]IF */
	VALUE_MAC,
	VALUE_PORT, /* [VIP]:PORT[/udp] */
	VALUE_WHAT, /* APP|[VIP]:PORT[/udp]|pid:[NODE/]PID */
	VALUE_PEER, /* ADDR[:PORT] */
	VALUE_FILE,
	VALUE_NUMBER,
	VALUE_TIME,	   /* 90, 90s, 15m, 1h, 7d */
	VALUE_PERIOD,	   /* like VALUE_TIME, but not 0 */
	VALUE_FREEZE_TIME, /* 200ms, 2s; the unit is required */
	VALUE_RATE,	   /* bytes per second: 50M or 50MB/s */
	VALUE_SIGNAL,
	VALUE_LOSS,   /* a kind of loss, which is added to `accept` */
	VALUE_CHOICE, /* one of `choices` */
};

struct netctl_option {
	const char *name;  /* without "--" */
	const char *value; /* placeholder shown in help; NULL for a flag */
	enum value_kind kind;
	const char *choices; /* "a|b" */
	const char *help;    /* NULL for an option that only netssi itself writes */
};

/* clang-format off */
#define ACCEPT_OPTION {"accept", "KIND", VALUE_LOSS, nullptr, "allow this kind of loss; can be repeated"}
/* clang-format on */

struct netctl_arg {
	const char *value; /* placeholder shown in help */
	enum value_kind kind;
	bool optional;
	const char *keyword; /* keyword that precedes the value, as in "node NODE", or NULL */
	const char *choices;
	bool many;     /* consumes all remaining words; last argument only */
	bool verbatim; /* a `many` argument that must follow "--", because it has options of its own */
};

struct netctl;

struct netctl_command {
	const char *name; /* one or two words */
	const char *summary;
	struct netctl_arg args[NETCTL_ARGS + 1];
	struct netctl_option options[NETCTL_OPTIONS + 1];
	int (*run)(struct netctl *c);
	int options_end; /* if not 0, the words after this many arguments belong to another command */
	/* Prints an error and returns its status if the incomplete arguments belong to another form of the command. May be NULL. */
	int (*check_incomplete)(const struct netctl *c);
};

/* All commands (C), in the order in which help lists them and below its headings (H). */
/* clang-format off */
#define NETCTL_COMMANDS(C, H) \
	H("Show the cluster's state") \
	C(status) C(nodes) C(vips) C(ports) C(services) C(apps) C(top) C(history) C(watch) \
	H("Manage services") \
	C(service_add) C(service_set) C(service_start) C(service_stop) C(service_restart) C(service_reload) C(service_show) \
	C(service_rollback) C(service_del) \
	H("Manage applications") \
	C(jobs) C(ps) C(logs) C(enter) C(signal) C(freeze) C(thaw) C(images) C(image_del) \
	H("Migrate and checkpoint applications") \
	C(migrate) C(moves) C(cancel) C(drain) C(resume) C(checkpoint) C(restore) \
	C(ipc_save) C(ipc_load) \
	H("Manage volumes") \
	C(volumes) C(volume_create) C(volume_grow) C(volume_move) C(volume_verify) \
	C(volume_resolve) C(volume_retry) C(volume_revert) C(volume_del) \
	H("Manage data directories") \
	C(data) C(data_revert) C(data_prune) C(data_accept) C(data_forget) \
	H("Run commands and copy files on nodes") \
	C(exec) C(push) C(get) \
	H("Place and balance applications") \
	C(load) C(balance) C(rules) C(weight) \
	H("Configure VIPs, ports and settings") \
	C(vip_add) C(vip_del) C(port_add) C(port_del) C(set) C(export) C(apply) \
	H("Manage cluster membership") \
	C(init) C(token) C(join) C(leave) C(key_rotate) C(recover) C(shutdown) \
	H("Troubleshoot") \
	C(check) C(explain) C(trace) C(stats) C(flows) C(streams) C(sets) C(notify_test) C(version) C(help)
/* clang-format on */

#define NO_HEADING(title)
#define DECLARE_COMMAND(name) extern const struct netctl_command cmd_##name;
NETCTL_COMMANDS(DECLARE_COMMAND, NO_HEADING)
#undef DECLARE_COMMAND

extern const struct netctl_command *const netctl_commands[]; /* NULL-terminated */

/* One parsed invocation of netctl. */
struct netctl {
	const struct netctl_command *command;
	bool json, pretty, help;
	bool rolling;			    /* the command is a step of a rolling operation */
	bool stale;			    /* netd has said that its tables may be out of date */
	const char *group;		    /* show help for all commands that start with this word */
	const char *arg[NETCTL_ARGS];	    /* NULL if not given */
	const char *option[NETCTL_OPTIONS]; /* indexed like command->options; "" for a flag */
	const char *const *rest;	    /* the words of a `many` argument, followed by NULL */
	int n_rest;
	loss_set accept;    /* is added to each request */
	json_t **take;	    /* if set, receives a new reference to the result, which is not printed */
	json_t **take_args; /* if set, receives the arguments of the request, which is not sent */
};

/* netctl_args.c: parse the command line into *c. Returns 0, or prints an error and returns EXIT_USAGE. */
int netctl_parse(struct netctl *c, int argc, const char *const *argv);
const struct netctl_command *netctl_find(const char *first, const char *second);
/* Print the error with a suggestion, and return EXIT_USAGE. `second` may be NULL. */
int netctl_unknown_command(const char *first, const char *second);
/* Apply an option that all commands have. Returns false if `word` is not one. */
bool netctl_common_option(struct netctl *c, const char *word);
/* Return true if this is the first word of a two-word command. */
bool netctl_is_group(const char *first);
/* Return the value of an option, or NULL if it was not given. */
const char *netctl_option(const struct netctl *c, const char *name);

/*
 * netctl_values.c: convert command-line text to request arguments. The put functions add the fields listed
 * below to `args` (? marks optional ones). On failure they print an error and return false.
 */
bool netctl_put_port(json_t *args, const char *text);	  /* vip? port proto */
bool netctl_put_ports(json_t *args, const char *text);	  /* vip? port last? proto */
bool netctl_put_what(json_t *args, const char *text);	  /* app | port vip? proto | pid pid_node? */
void netctl_put_addr(json_t *args, const char *text);	  /* addr; `text` is already validated */
bool netctl_put_addr_len(json_t *args, const char *text); /* addr prefix */
bool netctl_put_peer(json_t *args, const char *text);	  /* addr port? */
/* Like netctl_put_peer(), for HOST[:PORT]. The host name is resolved locally. */
bool netctl_put_host(json_t *args, const char *text);
/* Parse CLIENT[:PORT] VIP:PORT [tcp|udp] into the fields client, client_port?, vip, port and proto. */
bool netctl_put_flow(json_t *args, const char *const *words);
/* Validate a value without contacting netd. Returns NULL if it is valid, or a hint for the user. */
const char *netctl_validate_value(enum value_kind kind, const char *choices, const char *text);
int netctl_signal_number(const char *text);    /* -1 if invalid */
int64_t netctl_seconds(const char *text);      /* -1 if invalid */
int64_t netctl_rate(const char *text);	       /* -1 if not a VALUE_RATE */
int64_t netctl_milliseconds(const char *text); /* -1 if not a VALUE_FREEZE_TIME */

/* netctl_talk.c */
/*
 * Occupy closed standard descriptors, or the socket to netd would take their place and receive the output.
 * Writes to the substitutes fail.
 */
void netctl_reserve_stdio(void);
typedef void netctl_event_fn(struct netctl *c, json_t *event);
/*
 * Send a request and wait for the reply. Steals `args`, which may be NULL. Returns 0 with an array in
 * *result, or prints the error and returns an exit status.
 */
int netctl_request(struct netctl *c, const char *cmd, json_t *args, netctl_event_fn *event, json_t **result);
/* Send a request, steal `args` and store the reply in *answer. Prints nothing, and returns 0 or -errno. */
int netctl_call(struct netctl *c, const char *cmd, json_t *args, netctl_event_fn *event, json_t **answer);
/* The command continues, and netctl_pending_status() then returns EXIT_FAILED instead of EXIT_OK. */
void netctl_fail_at_exit(void);
int netctl_pending_status(void);
/* Does that if one of the results has a loss that was not accepted. netctl_call() calls it for each reply. */
void netctl_report_losses(const struct netctl *c, json_t *results);
/* Like netctl_request(), but sends the request even with c->take_args. For requests that change nothing. */
int netctl_query(struct netctl *c, const char *cmd, json_t *args, json_t **result);
/* The same without a result. */
int netctl_check(struct netctl *c, const char *cmd, json_t *args);
/* Print why no application with this name runs, and return the exit status. */
int netctl_no_such_app(struct netctl *c, const char *name);
/* Call before printing a result that comes from the local tables. netctl_show() does that itself. */
void netctl_warn_if_stale(struct netctl *c);
/* Print this progress message if the next request takes more than two seconds. */
__attribute__((format(printf, 2, 3))) void netctl_slow(const struct netctl *c, const char *fmt, ...);
/*
 * Print this message on Ctrl-C during the next request, to tell the user that the operation continues in
 * netd.
 */
__attribute__((format(printf, 2, 3))) void netctl_notice_on_interrupt(const struct netctl *c, const char *fmt,
								      ...);
/* Print the error for a request that got no reply, and return the exit status. */
int netctl_no_answer(int err);
/* Print the error in a reply, if it has one, and return the exit status. */
int netctl_status_of(json_t *answer);
/* Print a result as JSON or as a table. Instead of an empty table, print the text `none`. */
void netctl_show(struct netctl *c, const json_t *result, const struct table_column *columns, size_t n,
		 const char *none);
/* Send a request and print its result with netctl_show(). */
int netctl_list(struct netctl *c, const char *cmd, json_t *args, const struct table_column *columns, size_t n,
		const char *none);
/*
 * Request a change and print "unchanged" or `done`. If `field` is given, its value from the result follows
 * `done`.
 */
int netctl_change(struct netctl *c, const char *cmd, json_t *args, const char *done, const char *field);
/*
 * With -j, print the result as JSON; with c->take, store it there. Returns true in both cases, and false if
 * the caller must print text.
 */
bool netctl_json(struct netctl *c, const json_t *result);
/* Flush the output of a command that runs indefinitely, and exit if it cannot be written. */
void netctl_flush(void);

/* netctl_help.c */
void netctl_help(void);
void netctl_help_group(const char *first); /* for example, "vip" covers vip add and vip del */
void netctl_help_command(const struct netctl_command *cmd);
char *netctl_synopsis(const struct netctl_command *cmd);
/* Print the shell completions of the last word, one per line. */
int netctl_complete(int argc, const char *const *argv);
/* Return the name most similar to `word` among those that `next` yields, or NULL if none is close. */
const char *netctl_nearest(const char *word, const char *(*next)(void *arg), void *arg);

#endif
