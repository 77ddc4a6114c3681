/* The steps of the resolve stage that no other stage uses. Those that work on a
 * single table are in table/table.h. */
#ifndef NODE_DEFINE_RESOLVE_INTERNAL_H
#define NODE_DEFINE_RESOLVE_INTERNAL_H

#include "connectors/interface/features.h"
#include "connectors/interface/option_tree.h"
#include "node/define/common/names.h"
#include "node/define/resolve/resolve.h"

/* -- connection/access.c --------------------------------------------------- */
int compile_list_tables(struct compile *c, const struct compile_connection *k,
			const char **names, struct err *e);
/* These call the connector on whichever node reaches the connection. */
int compile_describe_all(struct compile *c, const struct compile_connection *k,
			 struct connector_look *looks, size_t n, struct err *e);

/* -- connection/capabilities.c --------------------------------------------- */
/* Records for the ledger which kinds of change the connector does not report.
 * out->type must be set. */
void resolve_unreported_changes(struct compile *c,
				const struct define_connection *k,
				Synod__Definition__Connection *out);
/* Reports what the connector lacks for its role in the sync, and warns if it
 * cannot resynchronize. */
void resolve_capabilities(struct compile *c, const struct define_sync *s,
			  size_t member, const struct compile_connection *k);
/* Returns the `base` setting, whose default depends on the connectors. */
bool resolve_keeps_base(struct compile *c, const struct define_sync *s);
/* Rejects a change of an active connection after which its connector state
 * might refer to other records. */
void resolve_address_change(struct compile *c,
			    const struct define_connection *k,
			    const Synod__Definition__Connection *old,
			    const Synod__Definition__Connection *now);

/* -- connection/catalog.c -------------------------------------------------- */
/* Queues a table's sides for compile_fetch_queued. */
void compile_queue_table(struct compile *c, const struct define_sync *s,
			 const struct define_table *t);
/* Describes and caches all queued tables, in one session for each
 * connection. */
void compile_fetch_queued(struct compile *c);
/* Looks up a table by the name that was requested. Returns NULL if it is not
 * cached. */
const struct connector_look *
compile_cached_table(const struct compile_connection *k, const char *name);
/* Reads the table's keys again, and sets foreign_key.is_violated from its rows.
 * They remain unchanged if the connection does not answer. */
void compile_fetch_violations(struct compile *c,
			      const struct compile_connection *k,
			      struct connector_schema *table);

/* -- connection/connection.c ----------------------------------------------- */
/* Adds the file's connections, and the active ones that are not pruned. */
void resolve_connections(struct compile *c);
/* Adds exactly the connections of `old`. */
void resolve_keep_connections(struct compile *c,
			      const Synod__Definition__Definition *old);
void resolve_aliases(struct compile *c);
void resolve_used_connections(struct compile *c);
struct compile_connection *compile_connection(struct compile *c,
					      const char *name);
/* Appends an entry to k->tables, for the caller to fill. */
struct connector_table *compile_add_table(struct compile_connection *k);

/* -- connection/identity.c ------------------------------------------------- */
/* Finds the connections that reach the same database, before any table is
 * added. */
void graph_identify(struct compile *c);
/* Returns the ID of the table's database, and its name there. In MariaDB and
 * MySQL, a qualified name can lead to another connection's database. */
uint32_t graph_locate(struct compile *c, struct compile_connection *k,
		      const char **table);
/* The table and those that it is a part of, as in connector.partitions. */
const char *graph_path(struct compile *c, uint32_t database_id,
		       const char *table);

/* -- connection/sites.c ---------------------------------------------------- */
/* Returns the ID for a new site, or 0 if none is free. Key ranges depend on the
 * ID, so that of a removed site is reused as late as possible. */
uint32_t sites_next_id(struct compile *c);
/* A site that has left its list is removed even without --prune, and so is its
 * share of a sync. */
bool sites_is_removed(const struct compile *c,
		      const Synod__Definition__Connection *k);
bool sites_is_share_removed(const struct compile *c,
			    const Synod__Definition__Sync *s);
/* Returns the value of Sync.share_of. */
const char *sites_share_of(const struct define_sync *s);
/* Reports a sync that is not in the file although its sites change. */
void sites_check_retained(struct compile *c, const Synod__Definition__Sync *s);
/* Reports site lists if the cluster's feature version lacks them. */
void sites_check_level(struct compile *c);
/* May the plan continue without a connection that has failed with this code? */
bool sites_may_be_offline(const struct compile *c,
			  const struct compile_connection *k, int code);
/* Chooses another site of the same list to answer for each offline one. If
 * there is none, the connection is marked down. */
void sites_choose_stand_ins(struct compile *c);
/* Completes the sites' sides of a table that has its ID, and adds their plan
 * lines. */
void sites_resolve_table(struct compile *c, const struct sync_work *w,
			 Synod__Definition__Table *t);

/* -- connection/stored_options.c ------------------------------------------- */
/*
 * Returns the options to store, or NULL if the connection has no nested ones.
 */
const struct connector_tree *stored_options(struct compile *c,
					    const struct define_connection *k);
/* Returns the text that is stored for one option, or NULL if it is not set. */
const char *stored_value(struct compile *c,
			 const struct connector_tree *options,
			 const struct connector_option *option);

/* -- revision/altered_columns.c -------------------------------------------- */
/* Copies what only the history of the table knows. */
void altered_inherit(const Synod__Definition__Table *was,
		     Synod__Definition__Table *t, struct arena *arena);
/* Requests a backfill for each side that has gained a field. */
void altered_request_backfills(const Synod__Definition__Table *was,
			       Synod__Definition__Table *t,
			       struct arena *arena);

/* -- revision/removed_columns.c -------------------------------------------- */
void resolve_removed_columns(struct compile *c);
/* Keeps the pending column clearings of a table that keeps its ID. */
void inherit_cleared_columns(struct arena *arena,
			     const Synod__Definition__Table *was,
			     Synod__Definition__Table *t);

/* -- revision/returning_sites.c -------------------------------------------- */
void resolve_returning_sites(struct compile *c);

/* -- revision/returning_tables.c ------------------------------------------- */
/* Lets returning bidirectional tables use their inventories where those are
 * valid. The definition must be complete. */
void resolve_inventories(struct compile *c);

/* -- revision/table_id.c --------------------------------------------------- */
/* Gives t the ID of the active table that it continues, or else a new one.
 * `old` may be NULL. */
void resolve_table_id(struct compile *c, const Synod__Definition__Sync *old,
		      const Synod__Definition__Sync *new,
		      Synod__Definition__Table *t);

/* -- selection/excluded.c -------------------------------------------------- */
/* Does `except` match this table? */
bool excluded_is_listed(const struct define_sync *s, struct names_table table);
/* Sets Sync.excluded of w->out from the active definition and the database. */
void excluded_record(struct compile *c, const struct sync_work *w);
/* Why a pattern must not take this table of the first side, or NULL. */
const char *excluded_why(struct compile *c, const struct sync_work *w,
			 const char *table);
/* Likewise, if it is named like the working copy of an online migration. That
 * would be replicated without the rules of its original. */
const char *excluded_why_copy(struct compile *c, const struct sync_work *w,
			      const char *table);

/* -- selection/local_tables.c ---------------------------------------------- */
/* Returns why the table should not be replicated bidirectionally, or NULL. */
const char *local_table_reason(struct compile *c, const struct define_sync *s,
			       const struct define_table *t);
/* Returns the reason as it must be stored before level 4, where it is
 * recognized by its text. */
const char *local_table_stored_reason(struct arena *arena, const char *why);

/* -- selection/missing_on_source.c ----------------------------------------- */
/* Call this before the sync's tables are resolved. */
void missing_begin(struct compile *c, struct sync_work *w);
/* Whether the plan goes on without this entry. If so, it adds a warning. */
bool missing_skip(struct compile *c, const struct define_sync *s,
		  const struct define_table *entry);
/* After the listed tables: reports a sync that is left without any. */
void missing_end(struct compile *c, const struct sync_work *w);
/* Why a pattern must not take this table of the source, or NULL. */
const char *missing_why_reserved(struct compile *c, const struct define_sync *s,
				 const char *table);

/* -- selection/missing_on_target.c ----------------------------------------- */
/* May the table, by its name in the source, take part without being seen on the
 * target k? */
bool absent_is_allowed(const struct compile *c, const struct define_sync *s,
		       const struct define_table *entry, const char *table,
		       const struct compile_connection *k);
/* Is this side of a resolved table such a target? */
bool absent_is_unseen(const struct compile_connection *k,
		      const Synod__Definition__Side *side);
/* Records that the table stays out because of the target k. The sync has room
 * for it. */
void absent_leave_out(struct compile *c, Synod__Definition__Sync *s,
		      const char *table, const struct compile_connection *k);
/* Removes the records of tables that another pattern has taken. */
void absent_forget_taken(Synod__Definition__Sync *s);
/* The name that k will probably report for the table. */
const char *absent_name(struct compile *c, const struct compile_connection *k,
			const char *table);

/* -- selection/pairing_report.c -------------------------------------------- */
/* These two enclose the resolution of a matched table. `why` is the text of its
 * first problem, and is borrowed. */
void pairing_begin(struct compile *c, const struct define_sync *s,
		   const struct define_table *t);
void pairing_end(struct compile *c, const struct config_problems *problems,
		 const char *why);
/* Records a table without a partner. The strings are borrowed. */
void pairing_add_unpaired(struct compile *c, const struct define_sync *s,
			  const char *connection, const char *table,
			  const char *why);

/* -- selection/patterns.c -------------------------------------------------- */
/* Adds the table, or excludes it because of its first problem or of `single`,
 * which comes from local_table_reason. The sync must have room for either. */
void resolve_optional_table(struct compile *c, struct sync_work *w,
			    const struct define_table *t, const char *single);

/* -- selection/table_entries.c --------------------------------------------- */
/* Returns the entry with each side's own table name, which can differ under
 * `names: alike`. */
const struct define_table *resolve_table_names(struct compile *c,
					       const struct define_sync *s,
					       const struct define_table *t);

/* -- selection/renamed_tables.c -------------------------------------------- */
/* Does the definition file use an earlier name for one of its sides? */
bool rename_is_followed(const Synod__Definition__Table *t);
/* Returns the entry with the current names of its table, if that was renamed.
 */
const struct define_table *rename_entry(struct compile *c,
					const struct define_sync *s,
					const struct define_table *entry);
/* Adds the renamed tables that a pattern matched under their earlier names. */
void rename_take_matched(struct compile *c, struct sync_work *w);
/* Why a pattern must not take this table of the first side, or NULL. */
const char *rename_why_reserved(struct compile *c, const struct sync_work *w,
				const char *table);
/* A newly compiled side gets the earlier names that still matter. `written` is
 * its name in the entry, and `was` may be NULL. */
void rename_inherit(const Synod__Definition__Side *was, const char *written,
		    Synod__Definition__Side *side);

/* -- selection/table_sharing.c --------------------------------------------- */
/* Returns the use that keeps a pattern from taking a side's table, or NULL. The
 * name is canonical. */
const struct declared_table_use *
resolve_find_use(struct compile *c, const struct define_sync *s,
		 const struct define_table *pattern, size_t side,
		 const char *table);

/* -- sync/apply_mode.c ----------------------------------------------------- */
void resolve_apply_mode(struct compile *c, const struct define_sync *s,
			Synod__Definition__Sync *out);

/* -- sync/backlog.c -------------------------------------------------------- */
/* Call this after the sync's tables are resolved. */
void resolve_backlog(struct compile *c, const struct sync_work *w);

/* -- sync/batching.c ------------------------------------------------------- */
/*
 * Builds Sync.batching, and rejects a `breaker.fallback` that the sync cannot
 * have. Returns NULL if the sync has no batching or a problem was reported.
 */
Synod__Definition__Batching *resolve_batching(struct compile *c,
					      const struct define_sync *s);

/* -- sync/before_images.c -------------------------------------------------- */
/* For the source t of a one-way sync whose target keeps its own edits: has the
 * connector check for old values, or warns that they cannot be used. */
void resolve_before_images_for_edits(struct compile *c,
				     const Synod__Definition__Sync *s,
				     struct connector_table *t);

/* -- sync/breaker.c -------------------------------------------------------- */
void resolve_breaker(struct compile *c, const struct define_sync *s,
		     Synod__Definition__Sync *out);

/* -- sync/conflict_rules.c ------------------------------------------------- */
/* Builds the policy of k. Settings in `over`, which may be NULL, take
 * precedence. */
Synod__Definition__Policy *resolve_policy(struct compile *c,
					  const struct define_conflicts *k,
					  const struct define_conflicts *over);
/* The field that a rule means by this name, or NULL. */
Synod__Definition__Field *resolve_rule_field(const Synod__Definition__Table *t,
					     const char *name);
/* Reports an unknown field, and suggests a similar name. */
void resolve_report_field(struct compile *c, struct config_place place,
			  const char *name, const Synod__Definition__Table *t);
/* Reports rules for fields that no table of the sync has. */
void resolve_report_unused_rules(struct compile *c, const struct define_sync *s,
				 const Synod__Definition__Sync *out);
/* Adds the file's scripts, and the active ones that a rule still uses. */
void resolve_scripts(struct compile *c);

/* -- sync/flags.c ---------------------------------------------------------- */
/*
 * Call this once all tables of the sync are resolved. Reports flags that name
 * nothing or cannot work, and warns about foreign keys between what is on and
 * off.
 */
void flags_check(struct compile *c, const struct define_sync *s,
		 const Synod__Definition__Sync *out);

/* -- sync/initial_load.c --------------------------------------------------- */
Synod__Definition__Initial *resolve_initial_load(struct compile *c,
						 const struct define_sync *s);
/*
 * Records a digest of the patterns, before they are expanded. If they are
 * unchanged, a new match must be a newly created table.
 */
void resolve_note_patterns(const struct compile *c, struct sync_work *w);
/* When `history` is switched on, a table that keeps its id is loaded again, so
 * that the log has its rows. */
void resolve_history(const struct compile *c, const struct sync_work *w,
		     Synod__Definition__Table *t);
/* Adds the table to c->merges if its initial load merges generated keys. */
void resolve_note_merge(struct compile *c, const struct sync_work *w,
			const Synod__Definition__Table *t);

/* -- sync/quality_rules.c -------------------------------------------------- */
/* Reports rules that apply to no table. */
void resolve_report_unused_quality(struct compile *c,
				   const struct define_sync *s,
				   const Synod__Definition__Sync *out);

/* -- sync/schema_mode.c ---------------------------------------------------- */
/* Does the running sync create this table of its source by itself? */
bool mirror_creates_table(const Synod__Definition__Sync *s, const char *table);
/* Does this compilation create the tables that the sync's sides lack? */
bool mirror_creates(const struct compile *c, const struct define_sync *s);
void resolve_schema_mode(struct compile *c, const struct define_sync *s,
			 Synod__Definition__Sync *out);

/* -- sync/shadow_mode.c ---------------------------------------------------- */
/* Sets Sync.gate, or adds a problem. The sync's connections must be known. */
void resolve_shadow_mode(struct compile *c, const struct define_sync *s,
			 Synod__Definition__Sync *out);
/* Do all targets have shadow mode or flags? If not, adds a problem. */
bool mode_check_targets(struct compile *c, const struct define_sync *s,
			enum feature f);
/* Refuses a table that could not be caught up when more of it is switched on.
 * At such a switch, has the table read again where a comparison is not enough,
 * or warns. The table has its ID and flags. */
void mode_catch_up(struct compile *c, const struct sync_work *w,
		   Synod__Definition__Table *t);

/* -- sync/sync.c ----------------------------------------------------------- */
/* Resolves a table and appends it to w->out, which must have room. Returns
 * false if it is not added, for the reasons of resolve_table_entry or
 * graph_add. */
bool resolve_add_table(struct compile *c, struct sync_work *w,
		       const struct define_table *text);
/* Adds the file's syncs to c->out, and the active ones that are not pruned. */
void resolve_syncs(struct compile *c);

/* -- sync/topology.c ------------------------------------------------------- */
void graph_add_active(struct compile *c, const Synod__Definition__Sync *s);
/*
 * Adds a table to the graph. Returns false and reports a problem at `place` if
 * the table would close a cycle, be a second writer, or miss another sync's
 * changes.
 */
bool graph_add(struct compile *c, const Synod__Definition__Sync *s,
	       const Synod__Definition__Table *t, struct config_place place);

/* -- table/event_targets.c ------------------------------------------------- */
/* Sets the names in side->origin from side->table. */
void resolve_origin_names(struct arena *arena,
			  const Synod__Definition__Connection *k,
			  const Synod__Definition__Side *side);

/* -- table/fields.c -------------------------------------------------------- */
size_t table_count_keys(const struct connector_schema *schema);

/* -- table/key_ranges.c ---------------------------------------------------- */
/* Narrows the range of each generated key to what its referencing columns can
 * hold. All tables must be resolved. */
void resolve_key_ranges(struct compile *c);
/* Can a column of this type hold every 64-bit integer? */
bool table_takes_long(enum native_kind kind, const char *native);

/* -- table/mappings.c ------------------------------------------------------ */
/* A field that expressions convert for one side. */
struct compile_mapping {
	const struct define_sync *sync;
	const struct define_field *text;
	const struct compile_column *column; /* there */
	const Synod__Definition__Field *log; /* its type is found */
	uint32_t field;
};
/* Returns NULL if it has reported a problem. */
Synod__Definition__Mapping *compile_mapping(struct compile *c,
					    const struct compile_mapping *m);

/* -- table/reference_parents.c --------------------------------------------- */
/* Refuses fields whose values would mean different rows on different sides. */
void resolve_reference_parents(struct compile *c);

/* -- table/references.c ---------------------------------------------------- */
/* NULL unless the primary key is a single column. */
const struct connector_column *
resolve_sole_key(const struct connector_schema *schema);

/* -- table/refers_to.c ----------------------------------------------------- */
/* Is the name a Side.columns entry with `refers_to` for this column? */
bool table_is_referral(const struct connector_column *c, const char *name);

/* -- table/row_filter.c ---------------------------------------------------- */
/* Returns false if it has reported a problem. */
bool resolve_row_filters(struct compile *c, const struct define_sync *s,
			 const struct define_table *text,
			 Synod__Definition__Table *t);

/* -- table/sensitive.c ----------------------------------------------------- */
/* Keeps listing the retired fields, whose values the log may still have. The
 * fields of t are in the places that they have in `was`. */
void sensitive_inherit(const Synod__Definition__Table *was,
		       Synod__Definition__Table *t, struct arena *arena);

/* -- table/type_advice.c --------------------------------------------------- */
/* Returns "; declare it as ...", preferably for side `into`, or "" if no
 * declaration is known to help. */
const char *resolve_type_advice(const struct compile_field *f, size_t into,
				const struct compile_types *types);

#endif
