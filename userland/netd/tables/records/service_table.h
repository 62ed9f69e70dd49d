/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `services`. It has two kinds of objects:
 *
 *   NAME        a service: what the administrator has declared. Only commands change it, except for
 *               SERVICE_WORKED and SERVICE_UNPROVEN. It has no owner.
 *   NAME/INDEX  one instance of that service. Its owner is the node that runs it or must start it, and only
 *               that node changes its state. The leader assigns an instance without an owner. A command that
 *               lowers the number of instances gives the lowest indexes to those that are to stay.
 *
 * An instance runs as an application with a fixed name, so the `apps` table ensures that it runs only once.
 */
#ifndef SSI_SERVICE_TABLE_H
#define SSI_SERVICE_TABLE_H

#include "objects.h"

#define SERVICE_INSTANCES_MAX 1000
#define INSTANCE_KEY_SIZE     (APP_NAME_MAX + 8)

enum service_goal : uint8_t { SERVICE_RUN = 1, SERVICE_STOP, SERVICE_DELETE };

#define SERVICE_SHARED	 0x01 /* the instances are backends of load-balanced ports */
#define SERVICE_DATA	 0x02 /* the service has --data directories */
#define SERVICE_VOLUME	 0x04
#define SERVICE_AFTER	 0x08
#define SERVICE_RESERVED 0x10 /* stored records may have this bit, which has no meaning */
#define SERVICE_WORKED	 0x20 /* an instance of this definition was healthy after a minute, or at its halt */
#define SERVICE_FAILED	 0x40 /* the definition had not worked when the service was last stopped or changed */
#define SERVICE_UNPROVEN 0x80 /* the instances of this definition have never all run */

/* The definition (lib/proto/options/service.h) follows as JSON text with a NUL. */
struct service_record {
	uint64_t serial;     /* raised by every change, which also ends the back-off of the instances */
	uint64_t generation; /* identifies what the instances must run; see services/instance_rules.h */
	uint16_t text_at;    /* offset of the definition, so that this structure can grow */
	uint16_t instances;
	uint16_t first_node; /* the preferred node after `add` or `start`, or 0 */
	enum service_goal goal;
	uint8_t flags;
	struct app_rules rules;
};
static_assert(sizeof(struct service_record) == 360);

#define SERVICE_TEXT_MAX (KDDM_VALUE_MAX - sizeof(struct service_record) - 1)

enum instance_state : uint8_t {
	INSTANCE_UNPLACED = 1, /* it has no owner */
	INSTANCE_STARTING,
	INSTANCE_RUNNING, /* it has become ready since its start */
	INSTANCE_STOPPING,
	INSTANCE_BACKOFF, /* it has failed, and the next start is delayed */
};

enum instance_end : uint8_t {
	END_NONE,
	END_STATUS, /* `code` is the exit status */
	END_SIGNAL, /* `code` is the signal; `why` is set if the stop timeout had ended */
	END_OOM,
	END_UNHEALTHY, /* `why` is the result of the last health check */
	END_START,     /* ssi-run failed with the status `code` and the message `why` */
	END_NODE,      /* its node failed or left */
	END_UNKNOWN,   /* the supervisor was killed, or netd was down */
};

/* The last time that an instance ended without being asked to, or had to be killed. */
struct service_instance_exit_info {
	uint64_t time_ms; /* Unix time; for END_NODE, 0 until the leader has reacted */
	uint16_t node;
	enum instance_end kind;
	uint8_t code;
	uint8_t is_replaced; /* END_NODE: the instance has been assigned since */
	uint8_t pad[3];
	char why[256];
	char output[768]; /* its last lines */
};

struct service_instance_record {
	uint64_t serial;     /* of the service, when the instance was last started, placed or failed */
	uint64_t generation; /* of the service, when the instance was last started */
	uint64_t since_ms;   /* Unix time of the last change of state */
	uint64_t failed_on;  /* nodes to avoid; see instance_failed_node_mask_bit() */
	uint32_t failures;   /* consecutive ones */
	uint32_t restarts;   /* unrequested ones, since the service was last stopped */
	uint16_t index;
	enum instance_state state;
	uint8_t ordered; /* `waits` is about --after, a shutdown or a courier */
	uint8_t level; /* COMPAT(0.6): its forecast reads the feature level of the node that started the instance */
	uint8_t pad[3];
	char app[APP_NAME_MAX]; /* "" until an instance of a shared service is first assigned */
	char waits[256];	/* why the instance has no node or, in INSTANCE_RUNNING, is not restarted */
	struct service_instance_exit_info last;
};
static_assert(sizeof(struct service_instance_record) == 1344 + APP_NAME_MAX);

extern const struct kddm_set_descriptor services_type;

bool service_record_is_valid(const struct service_record *v, size_t len);
bool service_object_is_definition(const struct kddm_object *obj);
/* Returns a new reference to the definition of a service, in the current form. It contains secrets. */
struct json_t *service_parse_definition(const struct kddm_object *obj);
/* Returns true if the unit sends its output elsewhere than to the journal, so that only root may read it. `obj` may be NULL. */
bool service_has_private_output(const struct kddm_object *obj);
/* Adds a write of the value `head` with the definition. Returns 0, -E2BIG if the definition is too long, or -errno. */
[[nodiscard]] int service_batch_add_put(struct kddm_batch *b, struct kddm_set *set, const void *key,
					size_t key_len, const struct service_record *head,
					const struct json_t *definition, uint64_t version);
/* Returns a copy of a service's value, which the caller frees. */
struct service_record *service_copy_with_flags(const struct kddm_object *service, uint8_t flags);
/* Copies the name of the service from the key of either kind of object. */
void service_name_from_key(const struct kddm_object *obj, char name[APP_NAME_MAX]);
void service_format_instance_key(const char *service, unsigned int index, char key[INSTANCE_KEY_SIZE]);

/* These return NULL if there is no such object. Its value is a struct service_record or service_instance_record. */
const struct kddm_object *service_find(const struct replicated_tables *sets, const char *name);
const struct kddm_object *service_find_instance(const struct replicated_tables *sets, const char *service,
						unsigned int index);

/* Returns true if a service is defined with the volume, and copies its name. */
bool service_find_name_by_volume(const struct replicated_tables *sets, const char *volume,
				 char name[APP_NAME_MAX]);

/* Records that the instance was lost with `node`. */
static inline void service_instance_unassign_on_node_loss(struct service_instance_record *v, uint32_t node)
{
	if (v->state == INSTANCE_RUNNING) {
		v->last = (struct service_instance_exit_info){.node = (uint16_t)node, .kind = END_NODE};
		v->restarts++;
		v->failures = 0;
	}
	v->state = INSTANCE_UNPLACED;
}

#endif
