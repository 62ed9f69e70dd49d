// SPDX-License-Identifier: GPL-2.0
#include "app_status.h"

#include "job_key.h"
#include "userland/netd/tables/records/suspended_table.h"

/* The records of older releases are shorter, so the entries point to padded copies. */
struct copies {
	struct app_record app, suspended;
	struct migration_record migration;
};

static struct app_entries find_entries(struct netd *n, const char *name, struct copies *c)
{
	const struct replicated_tables *t = &n->sets;

	return (struct app_entries){
		.app = tables_read_app_record(t, name, &c->app, nullptr) ? &c->app : nullptr,
		.suspended = suspended_find_app(t, name, &c->suspended) ? &c->suspended : nullptr,
		.migration = tables_read_migration_record(t, name, &c->migration, nullptr) ? &c->migration
											   : nullptr,
		.shadow = shadow_record_of(t, name),
		.queued = queued_job_find_table_entry(n, name),
	};
}

struct app_status app_status(struct netd *n, const char *name)
{
	struct copies copies;
	const struct app_entries entries = find_entries(n, name, &copies);

	return app_status_derive(&entries);
}

enum app_successor app_successor(struct netd *n, const char *name)
{
	struct copies copies;
	const struct app_entries entries = find_entries(n, name, &copies);

	return app_successor_derive(&entries);
}
