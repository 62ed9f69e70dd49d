/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Begins a list of messages, which end.h ends. A list has these macros:
 *
 *   MESSAGE(structure, fields)
 *   FIELD(type, member, wire name, description)                   message.h lists the types
 *   NUMBER(member, wire name, minimum, maximum, description)      an int64_t that is 0 if absent, and is not sent if 0
 *   MAYBE_NUMBER(member, wire name, minimum, maximum, description)    a message_optional, if 0 differs from absence
 *   PART(structure, member)                                       the fields of another message, not nested
 *   SUPERVISOR_OP(identifier, wire name, request, reply, permitted states, effects, description)
 *   SUPERVISOR_EVENT(identifier, wire name, message, description)
 *   PEER_OP(identifier, wire name, request, reply, description)   a call or a stream between nodes
 *   CTL_OP(identifier, wire name, arguments, description)         a command on the control socket
 *
 * Normally a list declares its structures. To derive something else from it, define MESSAGE_LIST_AGAIN and the macros
 * of interest, and include the list again, or all.h. CALL stands for each of the last four macros.
 * A list may therefore include another one only if MESSAGE_LIST_AGAIN is not defined.
 */
/* clang-format off */
#ifndef MESSAGE_LIST_AGAIN
#define FIELD(type, member, wire, about)	message_##type member;
#define NUMBER(member, ...)			int64_t member;
#define MAYBE_NUMBER(member, ...)		message_optional member;
#define PART(type, member)			struct type member;
#define MESSAGE(type, fields) \
	struct type { fields json_t *json; }; \
	message_fields_fn type##_fields;
#define CALL(channel, id, name, request, reply, about) \
	typedef struct request id##_message; \
	extern const struct message_call id##_call;
#endif

#ifndef MESSAGE
#define MESSAGE(...)
#endif
#ifndef CALL
#define CALL(...)
#endif
#ifndef SUPERVISOR_OP
#define SUPERVISOR_OP(id, name, request, reply, needs, effects, about) CALL(TO_SUPERVISOR, id, name, request, reply, about)
#endif
#define SUPERVISOR_EVENT(id, name, type, about) CALL(FROM_SUPERVISOR, id##_event, name, type, empty, about)
#define PEER_OP(...) CALL(TO_PEER, __VA_ARGS__)
#define CTL_OP(id, name, arguments, about) CALL(TO_NETD, id##_command, name, arguments, empty, about)
