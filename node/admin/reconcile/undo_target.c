#include "node/admin/reconcile/undo_target.h"

#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"

static void print_address(const Synod__Definition__Connection *k,
			  char out[ERR_TEXT_MAX])
{
	const struct connector *c = connectors_find(k->type);

	out[0] = '\0';
	for (const struct connector_option *o = c->options; o->name; o++)
		for (size_t i = 0; i < k->n_options; i++)
			if ((o->is_address ||
			     (o->is_path && c->traits.is_on_one_host)) &&
			    !o->is_secret &&
			    strcmp(k->options[i]->name, o->name) == 0)
				phrase_add(out, ERR_TEXT_MAX, "%s%s=%s",
					   out[0] ? " " : "", o->name,
					   k->options[i]->value);
}

char *undo_target_address(const Synod__Definition__Connection *k,
			  struct arena *arena)
{
	char text[ERR_TEXT_MAX];

	print_address(k, text);
	return arena_strdup(arena, text);
}

static bool has_address_of(const Synod__Definition__Connection *k,
			   const Synod__Definition__Connection *old)
{
	return k && strcmp(k->type, old->type) == 0 &&
	       define_is_same_address(connectors_find(k->type), old, k);
}

/* The entry's sync went on at the new address, and has not found that the
 * tables there lack what it wrote. */
static bool may_have_moved(const struct kv *kv, const struct catalog *catalog,
			   const struct layout_stored *layout)
{
	struct repair_record entry;

	if (!repair_journal_get(kv, layout->entry_id, &entry))
		return false;
	const Synod__Definition__Sync *sync =
		catalog_sync(catalog, entry.sync_id);

	for (size_t i = 0; sync && i < sync->n_tables; i++) {
		const struct resync_replica copy = {sync->tables[i]->id,
						    layout->connection->id, 0};

		if (resync_replica_observation(kv, copy).loss_index <= entry.id)
			return true;
	}
	return false;
}

const Synod__Definition__Connection *
undo_target_find(const struct kv *kv, const struct catalog *catalog,
		 const struct layout_stored *layout, const char *chosen,
		 struct err *e)
{
	const Synod__Definition__Connection *old = layout->connection;
	const Synod__Definition__Connection *now =
		catalog_connection_named(catalog, old->name);
	char address[ERR_TEXT_MAX];

	if (now && strcmp(now->type, old->type) != 0)
		now = NULL;
	if (chosen[0] && (!now || strcmp(chosen, old->name) != 0)) {
		err_set(e, ERR_INVALID,
			"these rows belong to connection %s of type %s; "
			"define it, and use --to %s",
			old->name, old->type, SHELL_Q(old->name));
		return NULL;
	}
	/* A current connection has current credentials. */
	if (chosen[0] || has_address_of(now, old))
		return now;
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if (has_address_of(catalog_connection(catalog, id), old))
			return catalog_connection(catalog, id);
	if (!now || !may_have_moved(kv, catalog, layout))
		return old;
	print_address(old, address);
	err_set(e, ERR_CHANGED,
		"these rows were replaced at %.200s, and connection %s has another address now; "
		"add --to %s if the database has moved there, "
		"or else define a connection with the old address",
		address, old->name, SHELL_Q(old->name));
	return NULL;
}
