/* SPDX-License-Identifier: GPL-2.0 */
/* A command that changes a service: it catches up, is checked, writes its change and waits for the result. */
#ifndef SSI_SERVICES_COMMAND_H
#define SSI_SERVICES_COMMAND_H

#include "services_int.h"

enum verb {
	VERB_ADD,
	VERB_ROLLBACK,
	VERB_AWAIT, /* waits for a definition that an earlier command has stored */
	VERB_START,
	VERB_STOP,
	VERB_RESTART,
	VERB_DEL,
};

struct service_command {
	struct service_command *next;
	struct netd *netd;
	struct ctl_request *request;
	enum verb verb;
	char name[APP_NAME_MAX];
	struct service_change args; /* holds a reference to its member `json` */
	json_t *definition;	    /* NULL unless the command names one */
	struct service_record
		wanted; /* with `definition`, the request; after the write, the value that was stored */
	bool changed, has_previous;
	char note[384];		    /* the last one that the client has got while it waits */
	size_t kills;		    /* see service_stop_timeout_log_position() */
	uint64_t begun_ms, live_ms; /* uv_now(); the latter is when this node last had a lease */
};

/* service_cmd.c */
void service_command_free(struct service_command *c);

/* service_check.c: sets `definition` and `wanted`. Returns false after failing the request. */
bool service_command_validate(struct service_command *c);

/* service_change.c: adds the change to the batch, and sets *v to the new value. Returns 0, KDDM_NO_CHANGE or -errno. */
int service_command_add_to_batch(struct service_command *c, struct kddm_batch *b, struct service_record *v);
/* COMPAT(0.6): returns the new value `is` with the overrides of `netctl rules` that the instance keeps. */
struct service_record service_command_record_for_instance(const struct service_command *c,
							  const struct service_record *was,
							  const struct service_record *is, const char *app);
/* Returns true if an option of `service set` replaces a value of `netctl rules` or `netctl weight`. */
bool service_command_ends_override(const struct service_command *c);

/* forecast.c: takes over a validated command, and answers what it would do to the instances. */
void service_command_reply_with_forecast(struct service_command *c);

/* service_wait.c: takes over the command after its write, and answers it. */
void service_command_reply_when_finished(struct service_command *c);

#endif
