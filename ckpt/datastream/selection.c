// SPDX-License-Identifier: GPL-2.0
/* Decides which names of a partial directory the stream has; see data_sender_select_paths(). */
#include <string.h>

#include "ckpt/datastream/sender.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

bool data_sender_is_selected(struct data_sender_dir_state *d, const struct file_tree_inode *dir,
			     const char *text)
{
	_free_ char *path = nullptr;
	char parent[PATH_MAX];

	if (!d->is_partial)
		return true;
	if (file_tree_build_dentry_path(&d->tree, LIST_FIRST(&dir->names), parent) < 0)
		return false;
	path = must_format("%s%s/%s", d->name, parent + strlen(RECORD_COPY), text);
	return json_object_get(d->sender->selected, path);
}

/* An earlier pass may have skipped a component of the path, and no report will name it again. */
static void examine_again(struct data_sender_dir_state *d, const char *below)
{
	_free_ char *copy = must(strdup(below));
	struct file_tree_inode *dir = d->tree.root;

	for (char *rest = copy, *text; dir && (text = strsep(&rest, "/"));) {
		const struct file_tree_dentry *name = file_tree_find_dentry(&d->tree, dir, text);

		if (!name)
			file_tree_mark_dentry_changed(&d->tree, dir, text);
		dir = name && name->node->type == S_IFDIR ? name->node : nullptr;
	}
}

void data_sender_select_paths(struct data_stream_sender *s, json_t *paths)
{
	const char *path;
	json_t *value;

	s->selected = s->selected ?: json_object();
	json_object_foreach(paths, path, value)
	{
		if (json_object_get(s->selected, path))
			continue;
		for (size_t len = 1; path[len - 1]; len++)
			if (path[len] == '/' || !path[len])
				json_object_setn(s->selected, path, len, json_true());
		for_each_dir(d, s) {
			const size_t len = strlen(d->name);

			if (d->is_partial && !strncmp(path, d->name, len) && path[len] == '/')
				examine_again(d, path + len + 1);
		}
	}
}
