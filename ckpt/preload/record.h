/* SPDX-License-Identifier: GPL-2.0 */
/* Tells the worker that a hook has run. See ckpt/criu/hooks.h. */
#ifndef SSI_CKPT_PRELOAD_RECORD_H
#define SSI_CKPT_PRELOAD_RECORD_H

#include "ckpt/criu/hooks.h"

#define EXPORTED __attribute__((visibility("default")))

void hook_record(enum criu_hook hook);

/* For an exported function that this library also calls. Only a call from outside is recorded. */
#define hook_record_call(hook) hook_record_call_from(hook, __builtin_return_address(0))
void hook_record_call_from(enum criu_hook hook, const char *caller);

#endif
