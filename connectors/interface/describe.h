/* The results of the functions that every connector has: the tables and columns
 * of a system, and the findings that block a sync. */
#ifndef CONNECTORS_INTERFACE_DESCRIBE_H
#define CONNECTORS_INTERFACE_DESCRIBE_H

#include "connectors/interface/target.h"

struct foreign_key;

struct connector_column {
	const char *name;
	enum value_type type;
	const char *native; /* the type as the system writes it */
	/* What it was declared as, where native does not say it: "DATETIME" of
	 * SQLite, whose column takes values of any kind; an array of enums with
	 * their labels; a domain (NATIVE_DOMAIN); else NULL. */
	const char *declared;
	bool is_key, is_nullable;
	uint32_t key_place; /* in the primary key, from 1; 0: not known */
	bool is_generated;  /* cannot be written */
	/* Each update that omits it sets it: ON UPDATE CURRENT_TIMESTAMP. */
	bool is_auto_updated;
	/* Only its system gives it values, and these are synced. */
	bool is_theirs;
	/* Of a key: new rows get one that no database gives. */
	bool is_apart;
	bool is_large;   /* may be left out of a change (TOAST) */
	bool is_counted; /* new rows get a number that this system gives */
	uint32_t tie;    /* the same for those that belong together
			  * (check_constraint.h); or 0
			  */
	/* What a row gets that does not name it, as the system writes it: an
	 * expression; NULL: nothing but NULL. */
	const char *preset;
	/* What makes its type in another system of this kind, where it is not
	 * there; safe to repeat. NULL: each has it. Only where connector_look
	 * asks for keys. */
	const char *make_type;
	/* The largest integer that all columns which refer to this one hold,
	 * directly or through other foreign keys; 0: no limit is known. Only
	 * where connector_look asks for keys. */
	uint64_t referred_max;
	/* The connector translates this column: its values are the sync keys of
	 * rows in table `references`, or the values of their column `by` if
	 * that is not NULL. Both are NULL for any other column. */
	const char *references, *by;
	/* A number that the column keeps when it is renamed, and that no other
	 * column of this table ever gets. 0: the catalog has none. A table that
	 * is re-created or restored from a dump is numbered again. */
	uint32_t id;
	/* The value that existing rows got when the column was added, possibly
	 * NULL, encoded as by proto/value.h. Empty: it is not known, or differs
	 * between rows. Only for a new column of a capture_shape. */
	struct bytes initial;
	/* Set only while a definition is compiled: the column's record in
	 * Side.altered, and whether it is a placeholder for a missing one. */
	const Synod__Definition__Column *altered;
	bool is_absent;
};
struct connector_schema {
	const char *table; /* canonical name */
	struct connector_column *columns;
	size_t n;
	bool tells_before; /* a capture of it says what updates changed */
	/* But only after Synod has changed the table's replica identity, which
	 * it does for a bidirectional sync alone. */
	bool needs_identity;
	bool is_unlogged; /* no log has its changes, and a crash empties it */
	/* As the traits of these names, of this table alone. */
	bool takes_what_comes, wants_history;
	/* Its foreign keys, and values that are unique beside its key: those
	 * have no parent_name. Only where connector_look asks for them. */
	const struct foreign_key *keys;
	size_t n_keys;
	/* Changes when another table takes its name. 0: unknown. */
	uint64_t id;
	bool is_id_stable; /* it survives any ALTER, and no other has it */
};

/* The table `name` of a side that takes what comes from `source`. */
struct connector_schema
connector_schema_like(const struct connector_schema *source, const char *name,
		      struct arena *arena);

/* One of several tables that are looked at. */
struct connector_look {
	const char *name; /* as a person wrote it */
	bool wants_keys;  /* connector_schema.keys, too */
	/* With that: search the rows for violations of its foreign keys. */
	bool wants_orphans;
	struct connector_schema schema;
	int code;        /* 0, or why there is no schema: of this table alone */
	const char *why; /* in the arena; NULL with 0 */
};
/* What came of one. 0: go on with the next; else the error is none of the
 * table, and nobody can be asked. */
int connector_looked(struct connector_look *l, struct arena *arena,
		     const struct err *e);

/* A check gets the target of a sync in shadow mode as a side that is neither
 * captured nor written: it only has to be readable. */
bool connector_is_only_read(const struct connector_table *t);

/* Something that stands in the way of a sync, or that will hurt. */
struct connector_finding {
	bool is_fatal;      /* else a warning */
	const char *table;  /* or NULL */
	const char *text;   /* what is wrong */
	const char *repair; /* what to type there: SQL; or NULL */
	/* The text with "..." for what is of this table alone: those of one
	 * kind have one. */
	const char *shape;
	unsigned labels; /* enum finding_label */
	/* A fact about the tables (connectors/common/constraint/foreign_key.h),
	 * or NULL. needs_fact: nothing is wrong where each side that the table
	 * is written to has it, too; else it is told for that, and not for a
	 * person. */
	const char *fact;
	bool needs_fact;
	/* A table without which this one cannot take part; or NULL. */
	const char *lacks;
};
/* Of a repair. */
enum finding_label {
	/* It parts the numbers that sides give
	 * (connectors/common/constraint/key_ranges.h): at any time, and again.
	 */
	FINDING_NUMBERS = 1,
	/* It may take something from the application: a person decides. */
	FINDING_CHOICE = 2,
	/* No SQL: a line of the server's file, or a command of a shell. */
	FINDING_BY_HAND = 4,
	/* Behind all others that come before the load. */
	FINDING_LAST = 8,
	/* There is none: the table cannot take part as it is made, and a
	 * pattern leaves it out. */
	FINDING_UNFIT = 16,
	/* Nothing is wrong: it says what the table is promised. */
	FINDING_NOTE = 32,
	/* It is said only until the table is written by a sync in force. */
	FINDING_FIRST = 64,
	/* A note that is said once for all tables of its shape. */
	FINDING_ALIKE = 128,
	/* It only matters once a sync in shadow mode goes live. */
	FINDING_WHEN_LIVE = 256,
	/* It only matters if the table's source does not send old rows. */
	FINDING_NEEDS_OLD_ROW = 512,
	/* It only matters if all tables of the connection were checked. */
	FINDING_ALL_TABLES = 1024,
	/* It only matters with `apply_mode: checked`. */
	FINDING_IF_CHECKED = 2048,
	/* It only matters with `apply_mode: replica`, and speaks against it. */
	FINDING_IF_REPLICA = 4096,
	/* It is the plan's note on a sync's apply mode. */
	FINDING_APPLY_MODE = 8192,
	/* With that: the mode is `checked`, but replica mode would be safe. */
	FINDING_REPLICA_IS_SAFE = 16384,
	/* Some tables can be a source only if every target is Iceberg, which
	 * has no cutover that could copy them. A connector does not know the
	 * targets, so it reports both cases. */
	FINDING_UNLESS_ICEBERG = 32768,
	/* If fatal, it is only a warning once the table is replicated. */
	FINDING_IF_ICEBERG = 65536
};
struct connector_findings {
	struct arena *arena; /* the caller's: every text lives there */
	struct connector_finding *list;
	size_t n, cap;
};
void connector_find(struct connector_findings *f, bool is_fatal,
		    const char *table, const char *repair, const char *fmt, ...)
	__attribute__((format(printf, 5, 6)));
/* Of the one that was added last. */
void connector_find_label(struct connector_findings *f, unsigned labels);

/* As frameworks call the number by which an application knows that nobody has
 * changed a row since it was read: "lock_version", "lockVersion". */
bool connector_is_lock_name(const char *name);

#endif
