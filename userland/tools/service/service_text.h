/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Shows the definition of a service (lib/proto/options/service.h) as netd returns it: with the field "instances", and
 * with null for the hidden values of the environment. The arrays of strings are new.
 */
#ifndef SSI_SERVICE_TEXT_H
#define SSI_SERVICE_TEXT_H

#include <jansson.h>

/* Returns the arguments of the `netctl service add` that recreates a row of the command `services`. */
json_t *service_words(json_t *row);
/* Returns one line for each option and variable, and for the command. */
json_t *service_lines(json_t *definition);
/* Returns the lines that differ, with the prefix "- " or "+ ". They never show the value of a variable. */
json_t *service_difference(json_t *from, json_t *to);

/* `lines` may be NULL. */
void service_print_indented(const char *text);
void service_print_lines(json_t *lines);
/* These take the field "restart" from the result of a check, which may be NULL. */
void service_print_restart(json_t *check);
void service_copy_forecast(json_t *row, json_t *check);
/* Prints a warning for each instance in the field "killed" of a command's result. */
void service_warn_of_kills(json_t *result);
/* Returns the names of unit settings as " A= B=". The caller frees the text. */
char *service_settings_text(json_t *keys);

#endif
