/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Output helpers for command-line tools. Colour is used on a terminal unless NO_COLOR is set, or always
 * with CLICOLOR_FORCE. Errors go to stderr, as one line that includes the remedy or as JSON.
 */
#ifndef SSI_PRINT_H
#define SSI_PRINT_H

#include <jansson.h>
#include <stdio.h>

enum print_style { PRINT_PLAIN, PRINT_BOLD, PRINT_DIM, PRINT_GREEN, PRINT_YELLOW, PRINT_RED, PRINT_CYAN };

/* Detects the terminal. Call before any other function in this file. */
void print_init(const char *program, bool json);
bool print_is_tty(void); /* true if stdout is a terminal */
/* Applies --color=always|never|auto, which overrides the environment. Returns false for any other value. */
bool print_colour(const char *when);
/* Returns the terminal width in columns, or 0 if stdout is not a terminal. */
int print_width(void);
/* Return the escape sequences for a style, or "" if colour is disabled. */
const char *print_on(enum print_style style);
const char *print_off(enum print_style style);
/* Returns the style for a state name such as "up", "hold" or "dead". */
enum print_style print_state_style(const char *word);

/* Prints JSON on one line, or indented if `pretty` is set. */
void print_json(FILE *f, const json_t *value, bool pretty);

/* Prints "PROGRAM: error; remedy" or the fields of error_new(). `kind` is an enum error_kind, or 0 to derive it from `code`. Returns `code`. */
__attribute__((format(printf, 4, 5))) int print_error_of(int kind, int code, const char *remedy,
							 const char *fmt, ...);
#define print_error(...) print_error_of(0, __VA_ARGS__)
/* Lets `amend` replace the remedy of the next error that has the code 1. */
void print_amend_next_error(const char *(*amend)(int kind, const char *remedy));

/*
 * Flushes stdout and returns `status`. If any output was lost, prints an error, and returns `failure` in
 * place of a status of 0. Call this before the program exits.
 */
int print_finish(int status, int failure);

/* Prefixes subsequent errors with FILE:LINE, or stops doing so if `file` is NULL. `file` is not copied. */
void print_where(const char *file, int line);

/* Formats the time elapsed since an RFC 3339 timestamp: "5s", "3m", "2h 5m", "4d 3h". */
void print_age(const char *rfc3339, char *out, size_t size);
/* Formats a byte count: "812 B", "3.4 MB". */
void print_bytes(double bytes, char *out, size_t size);

#endif
