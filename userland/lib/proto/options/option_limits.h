/* SPDX-License-Identifier: GPL-2.0 */
/* The ranges, defaults and names that the values of ssi-run's options have (option_table.h). */
#ifndef SSI_OPTION_LIMITS_H
#define SSI_OPTION_LIMITS_H

#define OPTS_NAME_MAX	    63
#define OPTS_WEIGHT_MAX	    1000
#define WEIGHT_DEFAULT	    100
#define LIMIT_TASKS_HIGHEST 4194304

#define HEALTH_FAILURES_MAX	1000
#define HEALTH_FAILURES_DEFAULT 3
#define HEALTH_MS_MIN		100
#define HEALTH_MS_MAX		(24 * 3600 * 1000)
#define HEALTH_INTERVAL_DEFAULT 10000
#define HEALTH_TIMEOUT_DEFAULT	5000

/* TCP stack bypass mode (dynstream module). The default comes from netd's configuration. */
enum local_tcp { LOCAL_TCP_DEFAULT, LOCAL_TCP_PLAIN, LOCAL_TCP_AUTO, LOCAL_TCP_SPIN };

/* The names of the resource limits in --ulimit, indexed by their numbers. */
extern const char *const ulimit_names[];
/* The names of the capabilities, indexed by their numbers and terminated by NULL. */
extern const char *const capability_names[];

/* Returns true if `name` is a valid application name. Otherwise *why describes the rules. */
bool opts_name_ok(const char *name, const char **why);
/* Validates the name of a running application: NAME, or NAME@NODE with --share. */
bool opts_full_name_ok(const char *name);

#endif
