/* SPDX-License-Identifier: GPL-2.0 */
/* The parsers that the rows of option_table.c name. Other code calls option_parse_value(). */
#ifndef SSI_OPTION_VALUES_H
#define SSI_OPTION_VALUES_H

#include "userland/lib/proto/options/option_table.h"

#define UNLIMITED "infinity"
#define NAME_TEXT "1 to 63 letters, digits, '.', '_' and '-', and do not start with '.' or '-'"

json_t *value_as_number(const struct run_option *s, const char *text);
json_t *value_as_digits(const struct run_option *s, const char *text);
json_t *value_as_mode(const struct run_option *s, const char *text);
json_t *value_as_size(const struct run_option *s, const char *text);
json_t *value_as_duration(const struct run_option *s, const char *text);
json_t *value_as_cpus(const struct run_option *s, const char *text);
json_t *value_as_signal(const struct run_option *s, const char *text);
json_t *value_as_text(const struct run_option *s, const char *text);
json_t *value_as_path(const struct run_option *s, const char *text);
json_t *value_as_choice(const struct run_option *s, const char *text);
json_t *value_as_word(const struct run_option *s, const char *text);
json_t *value_as_loss(const struct run_option *s, const char *text);
json_t *value_as_utf8(const struct run_option *s, const char *text);
json_t *value_as_anything(const struct run_option *s, const char *text);
json_t *value_as_name(const struct run_option *s, const char *text);
json_t *value_as_unit(const struct run_option *s, const char *text);
json_t *value_as_source(const struct run_option *s, const char *text);
json_t *value_as_listen(const struct run_option *s, const char *text);
json_t *value_as_per_node(const struct run_option *s, const char *text);
json_t *value_as_directory(const struct run_option *s, const char *text);
json_t *value_as_runtime_directory(const struct run_option *s, const char *text);
json_t *value_as_volume(const struct run_option *s, const char *text);
json_t *value_as_ulimit(const struct run_option *s, const char *text);
json_t *value_as_capabilities(const struct run_option *s, const char *text);

#endif
