/* SPDX-License-Identifier: GPL-2.0 */
/* Includes every list of messages; see begin.h. */
#ifdef MESSAGE_LIST_AGAIN
#define MESSAGE_LISTS_FOLLOW
#include "userland/lib/proto/supervisor/message_list.h"
#endif

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/proto/messages/cluster.h"
#include "userland/lib/proto/messages/ctl.h"
#include "userland/lib/proto/messages/migration.h"
#include "userland/lib/proto/messages/network.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/proto/messages/report.h"
#include "userland/lib/proto/messages/services.h"
#include "userland/lib/proto/messages/storage.h"
#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/proto/messages/volumes.h"

#undef MESSAGE_LISTS_FOLLOW
#include "userland/lib/proto/messages/end.h"
