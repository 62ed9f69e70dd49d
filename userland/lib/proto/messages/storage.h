/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that prove shared storage and compare files; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_STORAGE_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_STORAGE_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

MESSAGE(storage_paths, FIELD(json, paths, "paths", "An object with an entry for each path; see storage_probe.h."))
PEER_OP(storage_locate, "storage-locate", storage_paths, storage_paths, "To any node: finds the paths in their mounts.")
PEER_OP(storage_look, "storage-look", storage_paths, storage_paths, "To any node: looks for probe files.")
MESSAGE(file_differences,
	FIELD(json, refusals, "refusals", "As in check_reply.")
	FIELD(json, notes, "notes", "As in check_reply."))
PEER_OP(files_compare, "files-compare", storage_paths, file_differences,
	"To the target: checks the paths like the files of a check_reply.")

#include "userland/lib/proto/messages/end.h"
#endif
