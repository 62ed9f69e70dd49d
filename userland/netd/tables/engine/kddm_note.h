/* SPDX-License-Identifier: GPL-2.0 */
/* Lets the history add its events to a batch. The result of the batch does not list those operations. */
#ifndef SSI_KDDM_NOTE_H
#define SSI_KDDM_NOTE_H

#include "kddm_op.h"

struct json_t;

/* Supplies what the tables do not say, such as ctl_request_note(). The batch takes a reference to `note`, which may be NULL. */
void kddm_batch_set_note(struct kddm_batch *b, struct json_t *note);

/* Is called for each batch that is atomic or has a note. `req` is a copy, so the function may add operations. */
typedef void kddm_annotator(struct kddm_batch *b, const struct kddm_wire_request *req, struct json_t *note);
void kddm_set_annotator(struct kddm *k, kddm_annotator *fn);

#endif
