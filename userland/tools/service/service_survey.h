/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Compares what the nodes have for a packaged unit. `local` is the answer to unit-describe from the node that runs the
 * server, `answers` are those of all nodes, and `nodes` is the value of --nodes or "".
 */
#ifndef SSI_SERVICE_SURVEY_H
#define SSI_SERVICE_SURVEY_H

#include <jansson.h>

bool service_allows_node(const char *node, const char *nodes);
/* Returns the request for `answers`. */
json_t *service_survey_request(json_t *local, json_t *definition);
/* Returns the differences in users, programs and configuration, or "". The caller frees the text. */
char *service_survey_differences(json_t *local, json_t *answers, const char *nodes);
/* Returns the array of writable directories that differ. */
json_t *service_survey_undeclared(json_t *local, json_t *answers, const char *nodes);

/* Adds the fields current_unit and unit_differences to a row of `service show`, if the caller is root. */
void service_survey(json_t *row);
/* Returns the field unit_differences of `netctl status`. */
json_t *service_survey_all(void);
void service_print_differences(const char *prefix, json_t *differences);

#endif
