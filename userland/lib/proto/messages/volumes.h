/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern volumes; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_VOLUMES_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_VOLUMES_H
/* clang-format off */
#include "userland/lib/proto/supervisor/message.h"
#include "userland/lib/proto/messages/begin.h"


#include "userland/lib/proto/messages/end.h"
#endif
