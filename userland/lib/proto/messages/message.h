/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Typed JSON messages. message_list.h and the lists in ../messages declare each message once. A list derives a structure
 * from the declaration, and message.c derives the table that encodes, checks and decodes the message.
 *
 *	sender:    json_t *request = REQUEST(thaw, .keep = true);
 *	receiver:  struct thaw_request thaw = DECODE(thaw_request, request);
 *
 * The transports check every declared request, reply and event with message_error(), so a handler never sees a
 * field of a wrong type. Unknown fields are ignored. A field that is missing or null decodes as false, 0 or NULL,
 * so that value must mean what the releases before the field did. NULL pointers are not encoded.
 *
 * A decoded structure borrows its strings and JSON values from the object in its member `json`. To keep the
 * structure, take a reference to that object.
 */
#ifndef SSI_MESSAGE_H
#define SSI_MESSAGE_H

#include <jansson.h>
#include <stdint.h>

#include "userland/lib/util/json/error_kind.h"

#define MESSAGE_NAME_MAX 64 /* including the NUL */

/* The types of fields. */
typedef bool message_bool;
typedef enum {
	MAYBE_ABSENT,
	MAYBE_FALSE,
	MAYBE_TRUE
} message_maybe; /* a boolean whose absence has a meaning */
typedef int message_int;
typedef uint32_t message_u32;
typedef uint64_t message_u64;	   /* negative on the wire from 2^63 on */
typedef const char *message_text;  /* arrives unchanged if it is valid UTF-8 */
typedef const char *message_prose; /* for people; invalid UTF-8 becomes question marks */
typedef const char *message_name;  /* required, and shorter than MESSAGE_NAME_MAX */
typedef json_t *message_json;	   /* an object or an array */
typedef json_t *message_array;
typedef enum error_kind message_kind; /* see error_kind_of() and error_set_kind() */
typedef loss_set message_losses;
typedef struct {
	bool given;
	int64_t value;
} message_optional;

static inline int64_t given_or(message_optional number, int64_t otherwise)
{
	return number.given ? number.value : otherwise;
}

struct message_field;
typedef const struct message_field *message_fields_fn(void);

enum message_channel { MESSAGE_TO_SUPERVISOR, MESSAGE_FROM_SUPERVISOR, MESSAGE_TO_PEER, MESSAGE_TO_NETD };

struct message_call {
	enum message_channel channel;
	const char *name;
	message_fields_fn *request, *reply;
};

#include "userland/lib/proto/supervisor/message_list.h"

/* These take the members as designated initializers, borrow their values and return a new object. */
#define ENCODE(type, ...) message_encode(type##_fields, &(struct type){__VA_ARGS__})
#define REQUEST(id, ...)  message_encode_call(&id##_call, &(id##_message){__VA_ARGS__})
#define EVENT_OF(id, ...) REQUEST(id##_event, __VA_ARGS__)
/* The arguments of a control command. */
#define ARGUMENTS(id, ...) message_encode(id##_command_call.request, &(id##_command_message){__VA_ARGS__})
/* Encodes a variable, and steals the references of its JSON members. */
#define ENCODE_NEW(type, variable) message_encode_new(type##_fields, (const struct type *){&(variable)})
/* `object` may be NULL. A field of a wrong type counts as missing. */
#define DECODE(type, object) (*(struct type *)message_decode(type##_fields, object, &(struct type){}))

json_t *message_encode(message_fields_fn *fields, const void *message);
json_t *message_encode_new(message_fields_fn *fields, const void *message);
json_t *message_encode_call(const struct message_call *call, const void *message);
void *message_decode(message_fields_fn *fields, json_t *object, void *zeroed);

/* Returns a call without fields, for which every object is valid, if `name` is NULL or not declared. */
const struct message_call *message_find_call(enum message_channel channel, const char *name);
/* Returns NULL if `object` is valid, and otherwise a new string that names the field and its type. */
json_t *message_problem(message_fields_fn *fields, json_t *object);
/* Returns the problem as a new error_reply, or NULL. */
json_t *message_error(message_fields_fn *fields, json_t *object);

#endif
