// SPDX-License-Identifier: GPL-2.0
/* Asks all nodes what they have at the paths of data directories; see data_int.h. */
#include <fts.h>
#include <sys/stat.h>

#include "data_int.h"
#include "shared_storage.h"
#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/peers/peer.h"

#define SURVEY_MS 10000
#define COUNT_MS  3000 /* for all directories of a request */

struct survey {
	uv_work_t work;
	struct netd *netd;
	struct peer_call *call;
	json_t *paths, *looks;
	uint64_t count_until_ms; /* monotonic; 0 if no sizes are wanted */
};

/* Returns the disk usage, or NULL if the time is up. */
static json_t *count_bytes(const struct survey *s, const char *dir)
{
	FTS *tree =
		fts_open((char *[]){(char *)dir, nullptr}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, nullptr);
	bool in_time = tree;
	json_int_t bytes = 0;
	FTSENT *e;

	while (in_time && (in_time = (uint64_t)monotonic_ms() < s->count_until_ms) && (e = fts_read(tree))) {
		if (e->fts_level == 1 && !strcmp(e->fts_name, DATA_INSIDE)) /* a mount point's other copies */
			fts_set(tree, e, FTS_SKIP);
		else if (e->fts_info == FTS_D)
			bytes += e->fts_statp->st_blocks * 512;
		else if (e->fts_info == FTS_F)
			bytes += e->fts_statp->st_blocks * 512 / (json_int_t)(e->fts_statp->st_nlink ?: 1);
	}
	if (tree)
		fts_close(tree);
	return in_time ? json_integer(bytes) : nullptr;
}

static json_int_t ms_of(struct timespec t)
{
	return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static json_t *look_beside(const struct survey *s, const char *dir, const char *suffix)
{
	char path[PATH_MAX + NAME_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s%s", dir, suffix);
	if (lstat(path, &st) < 0 || !S_ISDIR(st.st_mode))
		return nullptr;
	return json_pack("{ss so* sI}", "path", path, "bytes", count_bytes(s, path), "ms", ms_of(st.st_ctim));
}

/* Adds DIR.before and each DIR.before-N. */
static void look_at_kept(const struct survey *s, const char *dir, json_t *look)
{
	const char *name = strrchr(dir, '/') + 1;
	_free_ char *above = must(strndup(dir, (size_t)(name - dir)));

	dir_each(e, opendir(above)) {
		const char *suffix = e.name + strnlen(e.name, strlen(name));
		int end = 0;

		sscanf(suffix, DATA_BEFORE "%n-%*[0-9]%n", &end, &end);
		if (end && !suffix[end] && !strncmp(e.name, name, strlen(name)))
			json_object_set_new(look, suffix + 1, look_beside(s, dir, suffix));
	}
}

static json_t *look_at(const struct survey *s, const char *dir)
{
	const uint64_t identity = data_place_identity(dir);
	json_t *look = json_object();
	char node[DATA_LINK_MAX], stand_in[PATH_MAX];
	const char *base = data_mount_base(dir, stand_in);
	struct stat st;

	if (identity)
		json_object_update_new(look,
				       json_pack("{sI sb so*}", "identity", (json_int_t)identity, "unsettled",
						 data_place_unsettled(dir), "bytes", count_bytes(s, dir)));
	else if (data_dirs_link(base, node) && lstat(base, &st) == 0)
		json_object_update_new(look,
				       json_pack("{ss sI}", "link", node, "link_ms", ms_of(st.st_mtim)));
	json_object_set_new(look, "moved", look_beside(s, base, DATA_MOVED));
	look_at_kept(s, base, look);
	return look;
}

static void look_at_all(uv_work_t *work)
{
	struct survey *s = work->data;

	for (size_t i = 0; i < json_array_size(s->paths); i++) {
		const char *dir = json_string_value(json_array_get(s->paths, i));

		if (dir && *dir == '/' && !json_object_get(s->looks, dir))
			json_object_set_new(s->looks, dir, look_at(s, dir));
	}
}

static void on_looked(uv_work_t *work, int status)
{
	struct survey *s = work->data;

	if (s->netd->apps)
		peer_call_send_reply(s->call, json_incref(s->looks));
	json_decref(s->looks);
	json_decref(s->paths);
	free(s);
}

static void peer_survey(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct data_survey_request asked = DECODE(data_survey_request, request);
	struct survey *s = must(malloc(sizeof(*s)));
	struct netd *n = arg;

	*s = (struct survey){.work.data = s,
			     .netd = n,
			     .call = call,
			     .paths = json_deep_copy(asked.paths),
			     .looks = json_object(),
			     .count_until_ms = asked.sizes ? monotonic_ms() + COUNT_MS : 0};
	uv_queue_work(n->loop, &s->work, look_at_all, on_looked);
}

void data_dirs_survey_all_nodes(struct netd *n, json_t *paths, bool sizes,
				void (*done)(void *arg, json_t *seen), void *arg)
{
	json_auto_t *request = ENCODE(data_survey_request, .paths = paths, .sizes = sizes);

	datapath_ask(n->datapath, 0, "data-survey", request, SURVEY_MS, done, arg);
}

int data_dirs_survey_register_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, "data-survey", peer_survey, n)
		       ?: shared_storage_register_handlers(n);
}
