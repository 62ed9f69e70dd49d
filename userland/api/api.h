/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal definitions of libnetssi. The public interface is in include/netssi.h.
 *
 *   request.c   struct netssi: submits requests to netd, one connection each, and completes them
 *   commands.c  the individual requests
 *   result.c    result accessors
 *   watch.c     struct netssi_watch: notices from the application's supervisor (lib/proto/supervisor/notice.h)
 *
 * Only the symbols listed in netssi.map are exported.
 */
#ifndef SSI_API_H
#define SSI_API_H

#include <jansson.h>

#pragma GCC visibility push(default) /* all other symbols are hidden */
#include <netssi.h>
#pragma GCC visibility pop

struct netssi_result {
	json_t *objects; /* NULL on error */
	char *error, *remedy;
};

/* Steals the reference to `objects`. Returns NULL if out of memory. */
struct netssi_result *result_new(json_t *objects);

struct request_call {
	const char *cmd;
	json_t *args; /* reference is stolen; NULL if an argument was invalid */
	/*
	 * Optional filter that may modify a result before delivery. Returns the request's status (0 or
	 * -errno).
	 */
	int (*look)(struct netssi_result *r, const char *app);
	const char *app; /* argument of look() */
	netssi_progress_fn *progress;
	netssi_done_fn *done;
	void *arg;
};

/* Submits a request. Returns its ID or -errno. */
int request_make(struct netssi *h, struct request_call call);
/* Turns the result into an error. Returns `status`. */
int result_fail(struct netssi_result *r, int status, const char *error, const char *remedy);

#endif
