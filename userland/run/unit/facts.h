/* SPDX-License-Identifier: GPL-2.0 */
/* What a unit needs to be the same on all nodes: its user and groups, its programs and its configuration. */
#ifndef SSI_RUN_UNIT_FACTS_H
#define SSI_RUN_UNIT_FACTS_H

#include <jansson.h>

/* Returns the files and directories with the configuration that the paths in the set `named` lead to, outside `data`. */
json_t *unit_configuration_paths(json_t *named, json_t *data);
/*
 * `paths` is such an array.
 * Returns an object such as {"user redis":"UID 101, GID 103","file /etc/a":"SHA-256 0a1b"}, without missing things.
 */
json_t *unit_facts(json_t *properties, json_t *files, json_t *paths);
/* Returns such an object for the property EnvironmentFiles. */
json_t *unit_environment_facts(json_t *files);
/* Adds the paths that the configuration files among `facts` mention to the set. */
void unit_collect_configured(json_t *set, json_t *facts);

/* Returns an object {PATH: file_stamp()}, to which these functions then add all that they examine. It is borrowed. */
json_t *unit_record_inputs(void);
void unit_note_inputs(json_t *paths);

#endif
