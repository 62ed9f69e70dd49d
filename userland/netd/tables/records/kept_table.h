/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `kept`: what a service keeps from one start to the next, besides its definition. No object has an
 * owner.
 *
 *   NAME           a JSON object with a NUL. Its fields are optional:
 *                    image           {"reference","digest","file"}, which the first start has resolved
 *                    pull            true if the next start must compare the image with its source
 *                    redefined       true if the definition has changed since an image was first resolved
 *                    previous_image  the image of the previous definition
 *                    node            the node on which the service was last stopped
 *                    hostname        the host name without --hostname; not for a shared service
 *                    home            the home node
 *                    mark            {"node","dirs"}: the undeclared directories; see services/files/undeclared.h. It has
 *                                    "proving" while all of them may turn out to be shared storage, "unadoptable" if
 *                                    --data cannot name one, "database" for one with an SQLite database, and
 *                                    "abandoned" once the operator has accepted their loss.
 *                    waits           true if release 0.7 or later has stored the definition, so that the mark binds it
 *                    unmounted       without "waits": a volume of the image that each restart erases
 *                    rules           what `netctl rules` has set up to release 0.6; see services/convert.c
 *   NAME@NODE      "home" and "rules" for one backend of a shared service, and "weight" from `netctl weight`
 *   NAME/previous  the service's object (service_table.h) to which a rollback returns. It contains secrets.
 *   /order         is rewritten with each change of --after, so that two concurrent changes cannot form a cycle
 */
#ifndef SSI_KEPT_TABLE_H
#define SSI_KEPT_TABLE_H

#include "objects.h"

#define KEPT_ORDER "/order"
#define KEPT_MARK  "mark"
#define KEPT_WAITS "waits"

extern const struct kddm_set_descriptor kept_type;

bool service_state_key_is_prev_definition(const void *key, size_t key_len);
/* Returns a new object, which is empty if nothing is stored. */
struct json_t *service_state_table_get(const struct replicated_tables *sets, const char *key);
/* These add a write that is conditional on this node's version of the object. They return 0 or -errno. */
[[nodiscard]] int service_state_batch_add_put(struct kddm_batch *b, const struct replicated_tables *sets,
					      const char *key, struct json_t *value);
/* Steals `value`. */
[[nodiscard]] int service_state_batch_add_set_field(struct kddm_batch *b,
						    const struct replicated_tables *sets, const char *key,
						    const char *field, struct json_t *value);
[[nodiscard]] int service_state_batch_add_prev_definition(struct kddm_batch *b,
							  const struct replicated_tables *sets,
							  const struct kddm_object *service, uint8_t flags);

/* Returns NULL if the definition has never changed. */
const struct kddm_object *service_state_get_prev_definition(const struct replicated_tables *sets,
							    const char *service);
/* Copies the name of the object's service, which is "" for KEPT_ORDER. */
void service_state_key_to_service_name(const struct kddm_object *obj, char name[APP_NAME_MAX]);

#endif
