// SPDX-License-Identifier: GPL-2.0
/* The parts of DRMAA that need no cluster. Strings are bytes, so they are not checked for UTF-8. */
#include "drmaa_int.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/version.h"

int fail(struct diagnosis d, int code, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (d.text)
		vsnprintf(d.text, d.len, fmt, ap);
	va_end(ap);
	return code;
}

static int put_text(char *to, size_t len, const char *text, struct diagnosis d)
{
	if (!to)
		return fail_null(d);
	snprintf(to, len, "%s", text);
	return 0;
}

static int put_int(int *to, int value, struct diagnosis d)
{
	if (!to)
		return fail_null(d);
	*to = value;
	return 0;
}

/* ---- Lists ---- */

struct list {
	json_t *strings;
	size_t next;
};

void *list_new(json_t *strings)
{
	struct list *l = strings ? calloc(1, sizeof(*l)) : nullptr;

	if (l)
		l->strings = strings;
	else
		json_decref(strings);
	return l;
}

static int list_next(struct list *l, char *value, size_t len)
{
	if (!l)
		return DRMAA_ERRNO_INVALID_ARGUMENT;
	if (l->next == json_array_size(l->strings))
		return DRMAA_ERRNO_NO_MORE_ELEMENTS;
	return put_text(value, len, json_string_value(json_array_get(l->strings, l->next++)),
			(struct diagnosis){0});
}

static int list_size(const struct list *l, int *size)
{
	return put_int(l ? size : nullptr, l ? (int)json_array_size(l->strings) : 0, (struct diagnosis){0});
}

static void list_free(struct list *l)
{
	if (l)
		json_decref(l->strings);
	free(l);
}

#define LIST_FUNCTIONS(item)                                                        \
	int drmaa_get_next_##item(drmaa_##item##s_t *list, char *value, size_t len) \
	{                                                                           \
		return list_next((struct list *)list, value, len);                  \
	}                                                                           \
	int drmaa_get_num_##item##s(drmaa_##item##s_t *list, int *size)             \
	{                                                                           \
		return list_size((struct list *)list, size);                        \
	}                                                                           \
	void drmaa_release_##item##s(drmaa_##item##s_t *list)                       \
	{                                                                           \
		list_free((struct list *)list);                                     \
	}

LIST_FUNCTIONS(attr_name)
LIST_FUNCTIONS(attr_value)
LIST_FUNCTIONS(job_id)

static json_t *array_of(const char *const *strings)
{
	json_t *array = json_array();

	for (; *strings; strings++) {
		if (json_array_append_new(array, json_string_nocheck(*strings)) < 0) {
			json_decref(array);
			return nullptr;
		}
	}
	return array;
}

/* ---- Job templates ---- */

static const char *const scalars[] = {
	DRMAA_REMOTE_COMMAND,	    DRMAA_JS_STATE,    DRMAA_WD,	 DRMAA_JOB_CATEGORY,
	DRMAA_NATIVE_SPECIFICATION, DRMAA_BLOCK_EMAIL, DRMAA_JOB_NAME,	 DRMAA_INPUT_PATH,
	DRMAA_OUTPUT_PATH,	    DRMAA_ERROR_PATH,  DRMAA_JOIN_FILES, nullptr};
static const char *const vectors[] = {DRMAA_V_ARGV, DRMAA_V_ENV, DRMAA_V_EMAIL, nullptr};

static int check_name(const char *const *known, const drmaa_job_template_t *jt, const char *name,
		      const void *value, struct diagnosis d)
{
	if (!jt || !name || !value)
		return fail_null(d);
	for (; *known; known++)
		if (!strcmp(*known, name))
			return 0;
	return fail(d, DRMAA_ERRNO_INVALID_ARGUMENT,
		    "netssi does not support the attribute %s; see netssi-drmaa(7)", name);
}

static int check_choice(const char *name, const char *value, const char *a, const char *b, struct diagnosis d)
{
	return strcmp(value, a) && strcmp(value, b)
		       ? fail(d, DRMAA_ERRNO_INVALID_ATTRIBUTE_VALUE, "%s must be %s or %s", name, a, b)
		       : 0;
}

/* Steals `value`. */
static int store(drmaa_job_template_t *jt, const char *name, json_t *value, struct diagnosis d)
{
	return json_object_set_new(jt->attributes, name, value) < 0 ? fail_memory(d) : 0;
}

int drmaa_allocate_job_template(drmaa_job_template_t **jt, char *error, size_t error_len)
{
	if (!jt)
		return fail_null(DIAGNOSIS);
	*jt = malloc(sizeof(**jt));
	if (!*jt)
		return fail_memory(DIAGNOSIS);
	(*jt)->attributes = json_pack("{ss ss ss}", DRMAA_JS_STATE, DRMAA_SUBMISSION_STATE_ACTIVE,
				      DRMAA_JOIN_FILES, "n", DRMAA_BLOCK_EMAIL, "1");
	return 0;
}

int drmaa_delete_job_template(drmaa_job_template_t *jt, char *error, size_t error_len)
{
	if (!jt)
		return fail_null(DIAGNOSIS);
	json_decref(jt->attributes);
	free(jt);
	return 0;
}

int drmaa_set_attribute(drmaa_job_template_t *jt, const char *name, const char *value, char *error,
			size_t error_len)
{
	int err = check_name(scalars, jt, name, value, DIAGNOSIS);

	if (!err && !strcmp(name, DRMAA_JS_STATE))
		err = check_choice(name, value, DRMAA_SUBMISSION_STATE_ACTIVE, DRMAA_SUBMISSION_STATE_HOLD,
				   DIAGNOSIS);
	if (!err && !strcmp(name, DRMAA_JOIN_FILES))
		err = check_choice(name, value, "y", "n", DIAGNOSIS);
	return err ?: store(jt, name, json_string_nocheck(value), DIAGNOSIS);
}

int drmaa_get_attribute(drmaa_job_template_t *jt, const char *name, char *value, size_t len, char *error,
			size_t error_len)
{
	return check_name(scalars, jt, name, value, DIAGNOSIS)
		       ?: put_text(value, len, field_text(jt->attributes, name), DIAGNOSIS);
}

int drmaa_set_vector_attribute(drmaa_job_template_t *jt, const char *name, const char *value[], char *error,
			       size_t error_len)
{
	return check_name(vectors, jt, name, value, DIAGNOSIS) ?: store(jt, name, array_of(value), DIAGNOSIS);
}

int drmaa_get_vector_attribute(drmaa_job_template_t *jt, const char *name, drmaa_attr_values_t **values,
			       char *error, size_t error_len)
{
	int err = check_name(vectors, jt, name, values, DIAGNOSIS);

	if (err)
		return err;
	*values = list_new(json_deep_copy(json_object_get(jt->attributes, name)) ?: json_array());
	return *values ? 0 : fail_memory(DIAGNOSIS);
}

static int list_names(drmaa_attr_names_t **to, const char *const *names, struct diagnosis d)
{
	if (!to)
		return fail_null(d);
	*to = list_new(array_of(names));
	return *to ? 0 : fail_memory(d);
}

int drmaa_get_attribute_names(drmaa_attr_names_t **names, char *error, size_t error_len)
{
	return list_names(names, scalars, DIAGNOSIS);
}

int drmaa_get_vector_attribute_names(drmaa_attr_names_t **names, char *error, size_t error_len)
{
	return list_names(names, vectors, DIAGNOSIS);
}

/* ---- Exit statuses ---- */

int drmaa_wifexited(int *exited, int stat, char *error, size_t error_len)
{
	return put_int(exited, stat != ABORTED && WIFEXITED(stat), DIAGNOSIS);
}

int drmaa_wexitstatus(int *status, int stat, char *error, size_t error_len)
{
	return put_int(status, WEXITSTATUS(stat), DIAGNOSIS);
}

int drmaa_wifsignaled(int *signaled, int stat, char *error, size_t error_len)
{
	return put_int(signaled, WIFSIGNALED(stat), DIAGNOSIS);
}

int drmaa_wtermsig(char *signal, size_t len, int stat, char *error, size_t error_len)
{
	char name[DRMAA_SIGNAL_BUFFER] = "";

	if (WIFSIGNALED(stat))
		snprintf(name, sizeof(name), "SIG%s", sigabbrev_np(WTERMSIG(stat)) ?: "RT");
	return put_text(signal, len, name, DIAGNOSIS);
}

/* ssi-run does not pass this on. */
int drmaa_wcoredump(int *dumped, int stat, char *error, size_t error_len)
{
	return put_int(dumped, false, DIAGNOSIS);
}

int drmaa_wifaborted(int *aborted, int stat, char *error, size_t error_len)
{
	return put_int(aborted, stat == ABORTED, DIAGNOSIS);
}

/* ---- Information ---- */

const char *drmaa_strerror(int code)
{
	static const char *const texts[DRMAA_NO_ERRNO] = {"success",
							  "internal error",
							  "cannot communicate with netd",
							  "permission denied",
							  "invalid argument",
							  "no active session",
							  "out of memory",
							  "invalid contact string",
							  "cannot use the default contact string",
							  "no default contact string",
							  "cannot open the session",
							  "a session is already active",
							  "cannot close the session",
							  "invalid attribute format",
							  "invalid attribute value",
							  "conflicting attribute values",
							  "try again later",
							  "the job was rejected",
							  "no such job",
							  "the job cannot be resumed",
							  "the job cannot be suspended",
							  "the job cannot be held",
							  "the job cannot be released",
							  "timed out",
							  "the exit status is unknown",
							  "no more elements"};

	return code >= 0 && code < DRMAA_NO_ERRNO ? texts[code] : "unknown error";
}

int drmaa_get_contact(char *contact, size_t len, char *error, size_t error_len)
{
	return put_text(contact, len, CONTACT, DIAGNOSIS);
}

int drmaa_version(unsigned int *major, unsigned int *minor, char *error, size_t error_len)
{
	return put_int((int *)major, 1, DIAGNOSIS) ?: put_int((int *)minor, 0, DIAGNOSIS);
}

int drmaa_get_DRM_system(char *name, size_t len, char *error, size_t error_len)
{
	return put_text(name, len, "netssi " SSI_VERSION, DIAGNOSIS);
}

int drmaa_get_DRMAA_implementation(char *name, size_t len, char *error, size_t error_len)
{
	return put_text(name, len, "netssi-drmaa " SSI_VERSION, DIAGNOSIS);
}
