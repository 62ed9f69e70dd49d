/* SPDX-License-Identifier: GPL-2.0 */
/* The meaning of the columns of SUPERVISOR_OP in lib/proto/supervisor/message_list.h, which dispatch() applies. */
#ifndef SSI_RUN_REQUEST_RULES_H
#define SSI_RUN_REQUEST_RULES_H

#include <jansson.h>

#include "userland/run/app/state.h"

/* A request without effects disturbs no health check, session or shadow. */
enum request_effect {
	OP_NEEDS_PROGRAM = 1 << 0,  /* It is refused while the application is exiting. */
	OP_FREEZES = 1 << 1,	    /* It is also refused during a reload or a command such as --post. */
	OP_AVOIDS_ROUND = 1 << 2,   /* It is refused during the dump of a shadow's round. */
	OP_TAKES_TRACKING = 1 << 3, /* It is refused likewise, and otherwise suspends the rounds. */
	OP_ABORTS = 1 << 4,	    /* It has nothing to do while the rounds have the tracking. */
	OP_ENDS_SHADOW = 1 << 5,    /* The supervisor no longer keeps a shadow. */
	OP_ENDS_SESSIONS = 1 << 6,  /* It ends the sessions of `netctl enter`, which cannot migrate. */
	OP_PAUSES_CHECKS = 1 << 7,  /* It kills the running health check and delays the next one. */
	OP_INSPECTS = 1 << 8,	    /* It pauses the health checks only as health_pause_briefly() allows. */
};

/* Handlers also give these answers in a permitted state. */
#define REQUEST_NOT_LIVE      "the application is not running at the moment"
#define REQUEST_NOT_ENTERABLE "the application is not running on this node at the moment"

/* A set of permitted states, with the refusal in the other states. request_rules.c has the NEEDS_ values. */
struct request_needs {
	unsigned int states;
	const char *text;
	bool names_state; /* The name of the current state follows the text. */
	bool is_step;	  /* A step that is in progress is the better explanation. */
	bool is_transient;
};

struct request_rules {
	struct request_needs needs;
	unsigned int effects;
};

/* Returns the rules for the request in `line`. An unknown request has no effects. */
struct request_rules request_rules_of(json_t *line);

#endif
