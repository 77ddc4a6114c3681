/* synodctl replicate: removes the sync and everything that it has left.
 *
 * A node releases a removed task's slot or triggers in the background, and not
 * at all if it stops first. So the tasks are recorded, and released here. */
#include <string.h>

#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "node/ctl/overview.h"
#include "node/ctl/replicate/lake.h"
#include "proto/definition.pb-c.h"

enum { RELEASE_ATTEMPTS = 10, RELEASE_PAUSE_MS = 300 };

/* Other clusters may share the schema. The advisory lock is the one under which
 * it is created, and RESTRICT protects a user's objects in it. */
/* clang-format off */
static const char drop_postgres_schema[] =
	"DO $$ BEGIN "
		"PERFORM pg_advisory_xact_lock(1937337967); "
		"IF to_regclass('synod.checkpoint') IS NOT NULL THEN "
			"IF EXISTS (SELECT FROM pg_publication_rel "
				"WHERE prrelid = 'synod.checkpoint'::regclass) "
			"OR EXISTS (SELECT FROM pg_replication_slots "
				"WHERE database = current_database() AND slot_name ~ '^synod_') "
			"OR EXISTS (SELECT FROM synod.checkpoint) "
			"THEN RETURN; END IF; "
			"DROP TABLE synod.checkpoint; "
		"END IF; "
		"DROP FUNCTION IF EXISTS synod.partitions(), synod.key_ranges() CASCADE; "
		"DROP SCHEMA IF EXISTS synod RESTRICT; "
	"END $$";
/* clang-format on */

/* -- replica identities ---------------------------------------------------- */
static json_t *changed_identities(const struct replicate *r,
				  const struct replicate_side *side)
{
	return json_object_get(json_object_get(r->state, "replica_identities"),
			       side->name);
}

bool replicate_has_changed_identity(const struct replicate *r,
				    const char *table)
{
	return json_object_get(
		changed_identities(r, &r->sides[REPLICATE_SOURCE]), table);
}

/* A block that runs `body` for a table and each partition, as the row c. */
static const char *for_each_partition(const struct replicate_side *side,
				      const char *table, const char *body)
{
	const struct ddl_writer *w = &side->writer;

	return writer_text(
		w, "DO {'%s'}",
		writer_text(
			w,
			"DECLARE t regclass := to_regclass({'%s'}); c record; "
			"BEGIN FOR c IN SELECT oid, relreplident FROM pg_class "
			"WHERE oid = t OR oid IN (SELECT relid FROM pg_partition_tree(t)) "
			"LOOP %s END LOOP; END",
			writer_path(w, table), body));
}

void replicate_record_undo(struct replicate *r,
			   const struct replicate_side *side,
			   const Synod__Admin__DefineChange *step)
{
	if (side->url.kind->kind != NATIVE_POSTGRES)
		return;
	replicate_record_memberships(r, side, step->repair);
	if (strstr(step->repair, " BYPASSRLS"))
		json_object_set_new(
			replicate_state_object(r, "bypassers"), side->name,
			output_string(db_url_get(&side->url, "user")));
	if (!step->table[0] || !strstr(step->repair, "REPLICA IDENTITY FULL"))
		return;
	struct connector_statement is_default = {
		.sql = for_each_partition(
			side, step->table,
			"IF c.relreplident <> 'd' THEN RAISE 'not the default'; END IF;")};

	replicate_run_sql(r, side, &is_default, 1);
	if (is_default.code == 0)
		json_object_set_new(changed_identities(r, side), step->table,
				    json_string("default"));
}

/* -- the databases --------------------------------------------------------- */
/* These objects retain no data, so a failure does not stop the removal. */
static void drop_or_warn(struct replicate *r, const struct replicate_side *side,
			 const char *object, const char *sql)
{
	struct connector_statement s = {.sql = sql};

	replicate_run_sql(r, side, &s, 1);
	if (s.code)
		replicate_say(
			r,
			"warning: an administrator must remove %s from the %s: %s",
			object, side->name, s.why);
}

/* Also the name of the publication. */
static const char *slot_name(struct replicate *r,
			     const struct replicate_side *side)
{
	return REPLICATE_TEXT(r, "synod_%.8s_%s", r->cluster_id, side->name);
}

static bool is_slot_dropped(struct replicate *r,
			    const struct replicate_side *side)
{
	struct connector_statement probe = {
		.sql = writer_text(
			&side->writer,
			"DO $$ BEGIN "
			"IF EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = {'%s'}) "
			"THEN RAISE 'it exists'; END IF; END $$",
			slot_name(r, side))};

	replicate_run_sql(r, side, &probe, 1);
	return probe.code == 0;
}

static void clean_postgres(struct replicate *r,
			   const struct replicate_side *side)
{
	/* In another publication, a table without a key needs the setting. */
	static const char reset_identity[] =
		"IF c.relreplident = 'f' AND NOT EXISTS ("
		"SELECT FROM pg_publication_tables "
		"WHERE format('%I.%I', schemaname, tablename) IN (SELECT c.oid::regclass::text "
		"UNION SELECT relid::text FROM pg_partition_ancestors(c.oid))) "
		"THEN EXECUTE format('ALTER TABLE %s REPLICA IDENTITY DEFAULT', c.oid::regclass); "
		"END IF;";
	const char *publication = slot_name(r, side);
	json_t *tables = changed_identities(r, side);

	drop_or_warn(
		r, side, REPLICATE_TEXT(r, "the publication %s", publication),
		writer_text(&side->writer, "DROP PUBLICATION IF EXISTS {%s}",
			    publication));
	drop_or_warn(r, side, "the schema synod", drop_postgres_schema);
	for (void *at = json_object_iter(tables); at;
	     at = json_object_iter_next(tables, at)) {
		const char *table = json_object_iter_key(at);

		drop_or_warn(
			r, side,
			REPLICATE_TEXT(r, "REPLICA IDENTITY FULL of %s", table),
			for_each_partition(side, table, reset_identity));
	}
}

/* Only a superuser can undo it, and another replica may need it. */
static void warn_of_bypass(struct replicate *r,
			   const struct replicate_side *side)
{
	const char *role = json_string_value(json_object_get(
		json_object_get(r->state, "bypassers"), side->name));

	if (role)
		replicate_say(
			r,
			"warning: since the setup, role %s bypasses row-level security in the %s; "
			"to undo that, run as a superuser: %s",
			role, side->name,
			writer_text(&side->writer,
				    "ALTER ROLE {%s} NOBYPASSRLS;", role));
}

static void clean_mysql(struct replicate *r, const struct replicate_side *side)
{
	struct connector_statement is_unused = {
		.sql = writer_require_empty(&side->writer,
					    "_synod_checkpoint")};

	replicate_run_sql(r, side, &is_unused, 1);
	if (is_unused.code == 0)
		drop_or_warn(r, side, "the table _synod_checkpoint",
			     "DROP TABLE _synod_checkpoint");
}

/* The server may need a moment to notice that the node's sessions are gone. */
static int release_task(struct replicate *r, const struct replicate_side *side,
			uint32_t id)
{
	Synod__Definition__Connection connection = *side->target.connection;
	struct connector_target target = side->target;
	struct err e;

	connection.id = task_connection(id);
	target.connection = &connection;

	for (int i = 0; i < RELEASE_ATTEMPTS; i++) {
		e = (struct err){0};
		if (side->url.kind->forget(&target, id, &e) == 0)
			return 0;
		if (e.code == ERR_PERMISSION || e.code == ERR_TIMEOUT)
			break;
		(void)replicate_sleep(RELEASE_PAUSE_MS);
	}
	/* The publication may belong to an administrator. */
	if (task_kind(id) == TASK_CAPTURE &&
	    side->url.kind->kind == NATIVE_POSTGRES && is_slot_dropped(r, side))
		return 0;
	if (task_kind(id) == TASK_CAPTURE)
		return ctl_error(
			r->c, ERR_REFUSED,
			"run the command again; "
			"if that database no longer exists, delete the data directory",
			"cannot remove the change capture from the %s: %s",
			side->name, e.text);
	replicate_say(r, "warning: Synod's checkpoint stays in the %s: %s",
		      side->name, e.text);
	return 0;
}

static int clean_database(struct replicate *r,
			  const struct replicate_side *side)
{
	const json_t *tasks = json_object_get(r->state, "tasks");
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < json_array_size(tasks); i++) {
		const char *connection;
		int id;

		if (json_unpack(json_array_get(tasks, i), "[si]", &connection,
				&id) == 0 &&
		    strcmp(connection, side->name) == 0)
			rc = release_task(r, side, (uint32_t)id);
	}
	if (rc == 0 && side->url.kind->kind == NATIVE_POSTGRES)
		clean_postgres(r, side);
	if (rc == 0)
		warn_of_bypass(r, side);
	if (rc == 0 && side->url.kind->kind == NATIVE_MARIADB)
		clean_mysql(r, side);
	return rc;
}

/* -- the sync -------------------------------------------------------------- */
static int record_tasks(struct replicate *r)
{
	struct overview o = {0};
	int rc = overview_ask(r->c, OVERVIEW_ANYONE, &o);

	if (rc == 0 && o.all->n_syncs > r->has_sync)
		rc = ctl_error(
			r->c, ERR_REFUSED,
			"edit the output of `synodctl config export`, and apply it with --prune",
			"the cluster has other syncs, so nothing was removed");
	for (size_t i = 0; rc == 0 && i < o.all->n_tasks; i++)
		json_array_append_new(json_object_get(r->state, "tasks"),
				      json_pack("[si]",
						o.all->tasks[i]->connection,
						(int)o.all->tasks[i]->id));
	overview_clear(&o);
	return rc ? rc : replicate_save_state(r, REPLICATE_REMOVING);
}

static int remove_sync(struct replicate *r)
{
	const struct config_wanted empty = {
		.file = {.name = "an empty definition",
			 .text = ctl_text("synod: 1\n")}};
	struct ctl *c = r->c;
	int rc = record_tasks(r);

	c->options.is_prune = true;
	if (rc == 0 && r->has_sync) {
		rc = config_plan_ask(
			c, &empty, SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY);
		if (rc == 0 && !c->response->define->index)
			rc = ctl_error(c, ERR_REFUSED, "run the command again",
				       "the node did not remove the sync");
		for (size_t i = 0;
		     rc == 0 && i < c->response->define->n_changes; i++) {
			const Synod__Admin__DefineChange *d =
				c->response->define->changes[i];

			if (strcmp(d->class_name, "discarded") == 0)
				replicate_say(r, "warning: %s: %s", d->what,
					      d->text);
		}
	}
	return rc || r->is_node_shared
		       ? rc
		       : replicate_save_state(r, REPLICATE_CLEANING);
}

static int report_end(struct replicate *r, bool is_finished, size_t n_unready)
{
	if (r->unequal.n) {
		(void)ctl_error(
			r->c, ERR_DATA,
			"if the source has been written since, repeat the move with an empty target; "
			"if only the target has, its schema is complete",
			"the cutover was interrupted, and these tables are no longer verified as equal: %s",
			replicate_list(r, r->unequal));
		return EXIT_DIFFERENT;
	}
	if (n_unready)
		return ctl_error(
			r->c, ERR_REFUSED,
			"add what is marked as essential before you start the applications",
			"the target has all rows, but is not ready: it lacks %zu essential object%s",
			n_unready, phrase_s(n_unready));
	if (!is_finished && !lake_is_target(r) &&
	    json_object_get(r->state, "is_cut_over"))
		replicate_say(
			r,
			"warning: the cutover was interrupted, so the target may lack triggers, and its sequences may be behind");
	replicate_say(
		r,
		is_finished
			? "Done. The target is ready, and the replication is removed."
			: "The replication is removed.");
	return 0;
}

int replicate_remove(struct replicate *r)
{
	const bool finishes = !r->c->options.is_remove;
	size_t n_unready = 0;
	int rc = r->phase < REPLICATE_CLEANING ? remove_sync(r) : 0;

	if (rc)
		return rc;
	replicate_stop_node();
	for (size_t i = 0; i < REPLICATE_SIDES; i++) {
		const int side_rc = clean_database(r, &r->sides[i]);

		rc = rc ? rc : side_rc;
	}
	if (rc == 0 && r->is_interrupted && lake_is_target(r))
		replicate_say(
			r,
			"warning: the cleanup was interrupted; "
			"the target lacks any changes that the source has made since then");
	else if (rc == 0 && r->is_interrupted)
		rc = replicate_compare_again(r);
	/* No row can reach a trigger any more, and the source's schema is as it
	 * was. */
	if (rc == 0 && finishes && !lake_is_target(r))
		rc = replicate_finish(r, &n_unready);
	/* Last, because both databases may be on one server. */
	for (size_t i = 0; rc == 0 && i < REPLICATE_SIDES; i++)
		replicate_revoke_memberships(r, &r->sides[i]);
	if (rc == 0 && r->is_node_shared)
		replicate_say(r, "Stop the cluster's nodes, then delete %s",
			      r->dir);
	else if (rc == 0)
		rc = replicate_delete_state(r);
	return rc ? rc : report_end(r, finishes, n_unready);
}
