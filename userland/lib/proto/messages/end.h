/* SPDX-License-Identifier: GPL-2.0 */
/* Ends a list of messages; see begin.h. */
#ifndef MESSAGE_LISTS_FOLLOW
#undef MESSAGE_LIST_AGAIN
#undef MESSAGE
#undef FIELD
#undef NUMBER
#undef MAYBE_NUMBER
#undef PART
#undef CALL
#undef SUPERVISOR_OP
#endif
#undef SUPERVISOR_EVENT
#undef PEER_OP
#undef CTL_OP
