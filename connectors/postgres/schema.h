/* Schema: tables as they are now, from the catalog. Everything lives in the
 * caller's arena. One thread. */
#ifndef CONNECTORS_POSTGRES_SCHEMA_H
#define CONNECTORS_POSTGRES_SCHEMA_H

#include "connectors/interface/describe.h"
#include "connectors/postgres/session.h"

/* SQL for the ids of the constraints that depend on a table: "= its oid" has to
 * follow. No index leads from a table to the foreign keys that mean it, but one
 * of pg_depend does. The cast keeps the planner from the index on classid,
 * which would read the constraints of all tables. */
#define SCHEMA_DEPENDENTS                                          \
	"select objid from pg_depend where classid::bigint = "     \
	"'pg_constraint'::regclass::oid::bigint and refclassid = " \
	"'pg_class'::regclass and refobjid "

/* SQL that joins the relations which the pg_attrdef d uses, as u.refobjid.
 * Without OFFSET 0, the planner may begin with pg_depend, and read all defaults
 * of the database for each table. */
#define SCHEMA_DEFAULT_USES                                                   \
	"cross join lateral (select refobjid from pg_depend where classid = " \
	"'pg_attrdef'::regclass and objid = d.oid and "                       \
	"refclassid = 'pg_class'::regclass offset 0) u "

/* SQL that joins the type of each row of `chain` as t. OFFSET 0 makes it an
 * index lookup; a plain join reads all types, of which each table has two. */
#define SCHEMA_CHAIN_TYPE                                                  \
	"cross join lateral (select typtype, typbasetype, typtypmod from " \
	"pg_type where oid = chain.oid offset 0) t"

struct schema_column {
	const char *name;
	enum value_type type;
	const char *native;   /* domains resolved, with its length */
	const char *declared; /* as of struct connector_column */
	uint32_t oid;         /* of the type as pgoutput tells it */
	int32_t mod;          /* its length or digits, as pgoutput tells them */
	uint16_t number;      /* never given to another column of the table */
	uint32_t xmin;        /* of its row in pg_attribute */
	bool is_key, is_nullable;
	uint32_t key_place;    /* in the primary key, from 1 */
	bool is_generated;     /* GENERATED ALWAYS AS (...) */
	bool is_virtual;       /* likewise, and not stored */
	bool is_always;        /* GENERATED ALWAYS AS IDENTITY */
	bool is_counted;       /* a sequence numbers new rows */
	bool is_large;         /* may be kept outside of the row */
	bool is_extended;      /* and usually is: storage e or x */
	const char *type_name; /* of its type, as SQL has it; no length */
	const char *equals;    /* its equality operator, as SQL has it */
	bool has_array;        /* unnest gives back what an array of it has */
	/* Equal values have one text: not with character(n), nor where the
	 * collation says that others are equal, too. */
	bool is_exact;
	const char *preset; /* its default, an expression; NULL: none */
};

/* What sees to it that no two rows have one key (key.h). */
enum schema_key {
	SCHEMA_KEY_OWN,    /* the key of the table */
	SCHEMA_KEY_UNIQUE, /* another index */
	SCHEMA_KEY_WIDER,  /* we do: its indexes have more columns */
	SCHEMA_KEY_NONE
};

/* An array of the OIDs of table $1 and of its partitions. */
#define SCHEMA_TREE                                                      \
	"array(select $1::oid union select relid::oid from pg_class x, " \
	"pg_partition_tree(x.oid) where x.oid = $1::oid and x.relkind = 'p')"

/* The values of tgenabled and ev_enabled that fire in this session. */
#define SCHEMA_FIRING                                                        \
	"('A', case pg_catalog.current_setting('session_replication_role') " \
	"when 'replica' then 'R' else 'O' end::\"char\")"

struct schema_table {
	uint32_t oid;
	const char *schema, *name;
	const char *path;      /* canonical: schema.name */
	char kind;             /* r, p (partitioned), v, ... */
	char identity;         /* replica identity: d n f i; of partitions, the
				  weakest of them */
	bool identity_has_key; /* it tells the columns of our key */
	bool has_key;          /* a unique index on them, not deferrable */
	bool has_deferrable;   /* some constraint of it may be deferred */
	bool is_referenced;    /* by foreign keys */
	bool refers;           /* by a foreign key of its own */
	bool has_unique;       /* what is unique beside the primary key */
	bool is_watched;       /* by triggers or rules of the application */
	bool has_rules;        /* neither ON CONFLICT nor WITH may write it */
	/* Rows of other tables change when one of it is deleted; when one of
	 * it is changed, the columns of the primary key left out. */
	bool has_delete_action, has_update_action;
	bool is_inherited; /* by other tables; no partitions */
	bool is_logged;    /* neither unlogged nor temporary */
	bool is_owned;     /* by our role, or one that it is member of */
	bool can_select, can_insert, can_update, can_delete, can_truncate;
	/* Capture is reading its last changes. Only the names are certain. */
	bool is_dropped;
	enum schema_key key;
	struct schema_column *columns;
	size_t n;
};

/* By a name as a person wrote it. ERR_NOTFOUND. */
int pg_schema_read(struct session *s, const char *name, struct arena *arena,
		   struct schema_table *out, struct err *e);
int pg_schema_read_oid(struct session *s, uint32_t table, struct arena *arena,
		       struct schema_table *out, struct err *e);
struct connector_column pg_schema_describe(const struct schema_column *c);
struct pgoutput_column;
/* Sets the type of `out` to that of a column in the stream. */
int pg_schema_read_type(struct session *s, const struct pgoutput_column *c,
			struct arena *arena, struct connector_column *out,
			struct err *e);
struct sql;
/* The table as its own rows: those of tables that inherit from it are theirs.
 */
void pg_schema_rows(const struct schema_table *t, struct sql *out);
/* NULL when it has none of that name. */
const struct schema_column *pg_schema_find(const struct schema_table *t,
					   const char *name);
/* All tables that may take part, canonical; at most max. How many, or an
 * error. ours: the schema that is left out. */
struct schema_names {
	const char **names;
	size_t max;
};
int pg_schema_list(struct session *s, const struct options *o,
		   struct arena *arena, struct schema_names *out,
		   struct err *e);
/* Are values of this type read from the column and written to it? Its own one
 * is, and others by the contract of types: numeric(20,0) carries UINT64. */
bool pg_schema_carries(const struct schema_column *c, enum value_type type);
/* Does a column hold all that it held, and more? */
bool pg_schema_is_wider(const struct schema_column *was,
			const struct schema_column *now);
/* Does the table still have what was planned? ERR_SCHEMA names table and
 * column. */
int pg_schema_match(const struct schema_table *t,
		    const struct connector_table *planned, struct err *e);
/* Has it any key by now? ERR_SCHEMA. */
int pg_schema_has_key(const struct schema_table *t, struct err *e);

/* Turn this on while the catalog is read table by table. Otherwise the server
 * plans each query anew for at least five tables, and planning takes several
 * times as long as running it. */
int pg_schema_reuse_plans(struct session *s, bool is_on, struct err *e);

#endif
