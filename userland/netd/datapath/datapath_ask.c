// SPDX-License-Identifier: GPL-2.0
/* Sends one request to every live node in the data path and collects the replies. */
#include "datapath_int.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"

struct ask {
	ask_done_fn *done;
	void *arg;
	json_t *answers;
	unsigned int pending;
};

struct ask_one {
	struct ask *ask;
	char name[NODES_NAME_SIZE];
};

static const char *status_text(int status)
{
	switch (status) {
	case -EHOSTDOWN:
		return "the node is unreachable";
	case -ETIMEDOUT:
		return "the node did not respond in time";
	}
	return "the request to the node failed";
}

static void ask_put(struct ask *ask)
{
	if (--ask->pending)
		return;
	ask->done(ask->arg, ask->answers);
	json_decref(ask->answers);
	free(ask);
}

static void on_reply(void *arg, int status, json_t *answer)
{
	struct ask_one *one = arg;
	struct ask *ask = one->ask;

	if (!status && json_is_object(answer))
		json_object_set(ask->answers, one->name, answer);
	else
		json_object_set_new(ask->answers, one->name,
				    error_new(KIND_BUSY, "see `netctl nodes` and the netd log on that node",
					      status_text(status)));
	free(one);
	ask_put(ask);
}

void datapath_ask(struct datapath *dp, uint32_t only, const char *name, json_t *request,
		  unsigned int timeout_ms, ask_done_fn *done, void *arg)
{
	struct kddm_set *nodes = kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID);
	struct ask *ask = must(calloc(1, sizeof(*ask)));
	const struct kddm_object *obj;
	uint32_t number[NODES_MAX];
	size_t n = 0;

	*ask = (struct ask){.done = done, .arg = arg, .answers = json_object(), .pending = 1};
	kddm_for_each(nodes, obj)
	{
		const struct node_info *info = nodes_find_by_number(nodes, *(const uint32_t *)obj->key);

		if (info && (only ? info->number == only : node_is_in_datapath(info)))
			number[n++] = info->number;
	}
	for (size_t i = 0; i < n; i++) {
		struct ask_one *one = must(calloc(1, sizeof(*one)));

		one->ask = ask;
		/* Insert a placeholder so that the result is in node order, not in reply order. */
		json_object_set_new(ask->answers, datapath_node_name(dp, number[i]), json_object());
		strcpy(one->name, datapath_node_name(dp, number[i]));
		ask->pending++;
		peer_call(dp->netd->peers, number[i], name, request, timeout_ms, on_reply, one);
	}
	ask_put(ask);
}
