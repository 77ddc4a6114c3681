/* Definition: is a definition one that the cluster can work by? Asked twice,
 * with the same answer: by the node that plans it, so that an operator reads
 * the reason, and by every node when it is committed, so that what is in force
 * never has to be doubted.
 *
 * Pure; any thread; holds no state. */
#ifndef CLUSTER_CORE_DEFINITIONS_DEFINITION_H
#define CLUSTER_CORE_DEFINITIONS_DEFINITION_H

#include "base/err.h"
#include "cluster/core/definitions/catalog.h"

/* May d follow the definition of that catalog (which may be empty)? 0, or
 * ERR_INVALID or ERR_LIMIT and the reason.
 *
 * Ids are in range and unique. That of a connection in force stays its own as
 * long as it is there: positions are kept by it. A sync or table is either in
 * force already, or its id is new: at or above the old next_sync_id or
 * next_table_id and below the new one. A table in force stays in its sync and
 * may only grow (below): what a table id means never changes, because the log
 * names it. Every side's connection exists and is one of the sync's, every
 * field has a column on every side, the key's fields come first, policies name
 * connections of their sync, scripts that are there, and fields of a type that
 * they can decide about. */
int definition_check(const struct catalog *before,
		     const Synod__Definition__Definition *d, struct err *e);

/* May t take the place of the table `was` under its id? NULL: yes; else why
 * not. Fields stay what they are, get another name or retire, and new ones come
 * behind them and may be NULL, so that a change that knows fewer of them still
 * means the same. Columns may have other names. Sides may come, and sites go;
 * each keeps table (whatever it is called), direction and expressions, of one
 * way its `where`, too, and its load may rise. */
const char *definition_grow_refused(const Synod__Definition__Table *was,
				    const Synod__Definition__Table *t);

/* Had the table this side, with another `where` or `on_leave`? */
bool definition_tells_otherwise(const Synod__Definition__Table *was,
				const Synod__Definition__Side *s);
/* Likewise with another `holds`. */
bool definition_holds_otherwise(const Synod__Definition__Table *was,
				const Synod__Definition__Side *s);

/* -- definition_rule.c ----------------------------------------------------- */
/* Can the rule decide about this field of the table (NULL: about its rows)?
 * NULL: yes; else why not. What it names by id or script is not looked at. */
const char *definition_rule_refused(const Synod__Definition__Policy *p,
				    const Synod__Definition__Table *t,
				    const Synod__Definition__Field *f);
/* All rules of a sync and what they name; a part of definition_check. */
int definition_check_rules(const Synod__Definition__Definition *d,
			   const Synod__Definition__Sync *s, struct err *e);

/* What d changes, for the history: "+stock ~customers -old", syncs and then
 * connections. At most cap bytes with the NUL, "..." at the end when there is
 * more. Returns buf. */
char *definition_summary(const struct catalog *before,
			 const Synod__Definition__Definition *d, char *buf,
			 size_t cap);

/* Does the side say of each column of its table that it knows it? One that
 * comes is news then. Where `schema` is FOLLOW an empty name says so: before,
 * the others were not kept. */
bool definition_knows_columns(const Synod__Definition__Sync *s,
			      const Synod__Definition__Side *side);

/* Equal in every field, as they are packed. */
bool definition_same(const ProtobufCMessage *a, const ProtobufCMessage *b);

/* Is the connection one of a list of sites? */
bool definition_is_site(const struct catalog *c, uint32_t id);
/* Does the one connection need the other one to heal or review what it has of
 * the sync? A site does not need other sites, which may be away, where a hub
 * has all rows. */
bool definition_heeds(const struct catalog *c, uint32_t sync_id, uint32_t id,
		      uint32_t other_id);
/* Has each table a side that is not a site, and stores and sends all rows? */
bool definition_has_hub(const Synod__Definition__Sync *s);

/* Its key is one number, which servers give to new rows. */
bool definition_is_numbered(const Synod__Definition__Table *t);

#endif
