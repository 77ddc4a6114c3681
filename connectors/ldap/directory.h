/* Directory: a session with an LDAP server, and what the files of this room do
 * with it (docs/connectors/ldap.md). libldap speaks the protocol over a socket
 * of ours, so each call has its deadline, hears the bell and checks
 * certificates as the other kinds do.
 *
 * A directory belongs to one thread. What its functions give lives in `scratch`
 * unless they say otherwise. Errors have the classes of connector.h; behind one
 * that is not ERR_DATA the session can only be closed. */
#ifndef CONNECTORS_LDAP_DIRECTORY_H
#define CONNECTORS_LDAP_DIRECTORY_H

#include "base/map.h"
#include "connectors/common/socket/socket.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/describe.h"
#include "connectors/interface/link.h"
#include "connectors/ldap/name.h"

#include <ldap.h>

enum {
	DIRECTORY_KEY_BYTES = 200,  /* beyond: a dead letter */
	DIRECTORY_NAME_BYTES = 240, /* of the value that names an entry; same */
	/* Of the DN of a new entry, in ASCII, which a note must hold; same. */
	DIRECTORY_DN_BYTES = 900,
	DIRECTORY_ROW_BYTES = 2 << 20, /* likewise; servers hang up on more */
	/* References that wait, and entries that are read to be compared;
	 * beyond, the sync stops and says so. */
	DIRECTORY_ENTRIES_MAX = 1000000,
	/* No write leaves later than this behind a look at the checkpoint. */
	DIRECTORY_LEASE_MS = 2000,
};

/* Columns that are no attributes: they say where the entry stands. */
#define DIRECTORY_CONTAINER "container"
#define DIRECTORY_CONTAINER_DN "container_dn"
/* With the option `groups`, this column lists the entry's groups. */
#define DIRECTORY_GROUPS "groups"
#define DIRECTORY_ACCOUNT "userAccountControl"

extern const struct connector_option directory_options[];

struct directory {
	LDAP *ld;
	struct socket *socket;
	struct wait_bell bell;
	struct value_buf received;
	size_t n_taken;   /* of received */
	struct err broke; /* why the socket has failed */
	struct arena arena, scratch;

	bool is_active; /* Active Directory */
	bool is_encrypted, disables, removes;
	const char *base, *rdn, *home; /* home: the entry above our own ones */
	const char *writer;            /* the cluster, and its connection */
	const char *move_to;           /* or NULL */
	const char *off_attribute, *off_value;    /* of one that is disabled */
	int64_t max_deletes, max_clears;          /* -1: as by default */
	const char *groups, *match;               /* these options, or NULL */
	const struct link_duplicates *duplicates; /* of a task, or NULL */

	/* Is called in front of each write, and sets lease_ms; or NULL. */
	int (*before_write)(void *ctx, struct err *e);
	void *ctx;
	int64_t lease_ms; /* by directory_now_ms */
	bool is_leased;   /* the request at hand must not leave behind that */
	bool has_left;    /* some of it has */
	int result;       /* of the last request, as LDAP has it */
	/* A write was not answered within the lease, and may have been done. */
	bool is_late;
	const char *late_entry; /* its DN, if it was to make one */
	struct map *watched; /* the notes of watch.c by their names; or NULL */
};

/* -- session.c: the session ---------------------------------------------------
 */
/* It has logged in. Close it, whatever this returns. */
int directory_open(struct directory *d, const struct connector_target *t,
		   struct err *e);
void directory_close(struct directory *d);
/* A clock that goes on while the host sleeps. */
int64_t directory_now_ms(void);
/* The error of a result of LDAP; 0 of success. */
int directory_judge(struct directory *d, int result, const char *dn,
		    struct err *e);

/* -- entry.c: searches and writes ------------------------------------------ */
struct entry_attribute {
	const char *name;
	struct bytes *values; /* each with a NUL behind it */
	size_t n;
};
struct entry {
	const char *dn; /* NULL: there is none */
	struct entry_attribute *attributes;
	size_t n;
};
struct entry_search {
	const char *base, *filter;
	int scope;
	const char *const *attributes;
	/* Of entry_list. The entry is lent. */
	int (*take)(void *ctx, const struct entry *entry, struct err *e);
	void *ctx;
};
/* Its values; none where it lacks the attribute. */
struct entry_attribute entry_get(const struct entry *entry, const char *name);
struct bytes entry_first(const struct entry *entry, const char *name);
bool entry_has(const struct entry *entry, const char *name, struct bytes value);
/* out->dn is NULL where there is none. */
int entry_read(struct directory *d, const char *dn,
	       const char *const *attributes, struct entry *out, struct err *e);
/* Likewise the one that the filter finds below base or move_to. ERR_DATA: there
 * are several. */
int entry_find(struct directory *d, const char *filter,
	       const char *const *attributes, struct entry *out, struct err *e);
/* All, page by page; without a base, those below base and move_to. */
int entry_list(struct directory *d, const struct entry_search *s,
	       struct err *e);

struct entry_changes {
	LDAPMod **list;
	size_t n;
};
/* op: LDAP_MOD_. A value of no bytes is none. */
void entry_change(struct directory *d, struct entry_changes *c, int op,
		  const char *attribute, struct bytes value);
int entry_add(struct directory *d, const char *dn,
	      const struct entry_changes *c, struct err *e);
/* These write only while the entry is as it was read, where the server can tell
 * (entryCSN); so it has to be read again behind them. No changes, no write. */
int entry_modify(struct directory *d, const struct entry *entry,
		 const struct entry_changes *c, struct err *e);
int entry_rename(struct directory *d, const struct entry *entry,
		 const char *rdn, const char *container, struct err *e);
int entry_delete(struct directory *d, const struct entry *entry, struct err *e);

/* -- note.c: entries of our own, each with one text ------------------------ */
/* Makes `home`, where it is not there. */
int note_prepare(struct directory *d, struct err *e);
const char *note_dn(struct directory *d, const char *name);
/* *out is NULL where there is none. */
int note_read(struct directory *d, const char *name, const char **out,
	      struct err *e);
/* Only while it says `was`, or with NULL is not there; else ERR_BUSY. */
int note_swap(struct directory *d, const char *name, const char *was,
	      const char *text, struct err *e);
int note_drop(struct directory *d, const char *name, struct err *e);

/* -- schema.c -------------------------------------------------------------- */
struct ldap_schema;
int schema_read(struct directory *d, struct ldap_schema **out, struct err *e);
void schema_free(struct ldap_schema *s); /* NULL is allowed */
/* name: object classes, joined by "+". An attribute that every entry must be
 * given is not nullable. ERR_NOTFOUND. */
int schema_describe(const struct ldap_schema *s, const char *name,
		    struct arena *arena, struct connector_schema *out,
		    struct err *e);
size_t schema_classes(const struct ldap_schema *s, struct arena *arena,
		      const char **names, size_t max);
bool schema_has_attribute(const struct ldap_schema *s, const char *name);

/* -- trial.c: what a write would meet -------------------------------------- */
/* ERR_PERMISSION: we may not keep notes. */
int trial_notes(struct directory *d, struct err *e);
/* Is it certain that the server locks no entry below base? */
bool trial_lacks_ppolicy(struct directory *d);
/* Is no password policy visible under which a lock takes effect? */
bool trial_lacks_lockout(struct directory *d);

/* -- shape.c: a table as entries ------------------------------------------- */
struct shape_column {
	const char *attribute; /* NULL: not written, or the container */
	const char *refers_to; /* or NULL */
	bool is_cleared;       /* it was excluded: Side.cleared */
};
struct entry_shape {
	const struct connector_table *table;
	struct shape_column *columns; /* the first one is the key */
	size_t n;
	size_t container; /* its place; 0: no column says it */
	bool is_container_dn;
	bool is_new_sync; /* Sync.created_level; known only in a task */
	size_t groups;    /* the place of DIRECTORY_GROUPS, or 0 */
	const char **classes, **attributes; /* NULL ends them */
	const char *filter;                 /* of all its entries */
	const char *owner; /* stands for cluster, connection and table */
};
/* It lives as long as the directory. */
void shape_init(struct directory *d, const struct connector_table *t,
		struct entry_shape *out);
const char *shape_digest(struct arena *arena, const char *text);
const char *shape_filter(struct directory *d, const struct entry_shape *s,
			 struct bytes key);
/* The entry of a key, also one that is gone. ERR_DATA: there are several, or
 * one whose key is only spelled alike. */
int shape_find(struct directory *d, const struct entry_shape *s,
	       struct bytes key, struct entry *out, struct err *e);
/* The filter for entries without a key whose `match` attribute has this value,
 * or any value if it is empty. It lives in d->scratch. */
const char *shape_match_filter(struct directory *d, const struct entry_shape *s,
			       struct bytes value);
/* The text of an encoded key. ERR_DATA. */
int shape_key(struct directory *d, struct bytes key, struct bytes *out,
	      struct err *e);
/* Of the note about a row, or about one attribute of it; else that is "". */
const char *shape_note(struct directory *d, const struct entry_shape *s,
		       struct bytes key, const char *attribute);

/* -- references.c: references whose other end is not there
 * ---------------------- */
struct refer {
	struct directory *d;
	const struct entry_shape *shapes;
	size_t n_shapes;
	struct map *by_note, *by_wanted;
	struct value_buf turn; /* the note that was tried last */
};
/* One column of one row. */
struct refer_from {
	const struct entry_shape *shape;
	size_t column;
	struct bytes key;
};
/* Reads the notes; d and shapes are set. Close it, whatever this returns. */
int refer_open(struct refer *r, struct err *e);
void refer_close(struct refer *r);
/* The DN that a value means; no bytes: there is none. */
int refer_resolve(struct directory *d, const struct shape_column *c,
		  struct bytes wanted, struct bytes *out, struct err *e);
/* It waits for this from now on; no bytes: for nothing. */
int refer_wait(struct refer *r, const struct refer_from *from,
	       struct bytes wanted, struct err *e);
/* What it waits for, as the directory has it; no bytes: nothing. */
int refer_wanted(struct directory *d, const struct refer_from *from,
		 struct bytes *out, struct err *e);
/* The entry is about to lose its DN: those that refer to it wait for it, and
 * with `clears` they refer to nothing meanwhile. */
int refer_leave(struct refer *r, const struct entry *entry, bool clears,
		struct err *e);
/* Those that wait for this entry get it. */
int refer_arrive(struct refer *r, const char *dn, struct err *e);
/* The next few are tried, for others make entries, too. */
int refer_try_some(struct refer *r, struct err *e);

/* -- group.c: group memberships -------------------------------------------- */
/* Returns the row's value as it was applied if the entry is in all its groups,
 * and otherwise the names of those that it is in. */
int group_read(const struct refer_from *row, struct directory *d,
	       const char *dn, struct bytes *out, struct err *e);

/* -- row.c, account.c ------------------------------------------------------ */
/* Has a row of this table made the entry of that key, or taken it over? 1, 0 or
 * an error. */
int account_is_ours(struct directory *d, const struct entry_shape *s,
		    struct bytes key, struct err *e);
/* Adds the rows that have an entry to *n, also those in front of an error. */
int account_count(struct directory *d, const struct entry_shape *s, uint64_t *n,
		  struct err *e);
/* Has its row been deleted, although it is still there? 1, 0 or an error. */
int row_is_gone(struct directory *d, const struct entry_shape *s,
		const struct entry *entry, struct bytes key, struct err *e);
/* 1: the row has an entry that is not gone; 0; an error. */
int row_is_there(struct directory *d, const struct entry_shape *s,
		 const struct change *c, struct err *e);
/* May be repeated, wherever it broke off. 1: it has deleted one. ERR_DATA. */
int row_write(struct refer *r, const struct entry_shape *s,
	      const struct apply_row *row, struct err *e);

/* -- checkpoint.c ---------------------------------------------------------- */
struct checkpoint_place {
	uint64_t index, ordinal;
};
struct checkpoint_state {
	uint64_t epoch, index;
	/* Rows behind index and in front of this one are written. */
	struct checkpoint_place mark;
	uint64_t n_deletes, deletes_s; /* within the hour that began then */
};
struct checkpoint {
	struct directory *d;
	const char *name;
	struct checkpoint_state there;
	struct checkpoint_state next; /* stored in front of the next write */
};
const char *checkpoint_name(struct directory *d, const char *cluster,
			    uint32_t task_id);
/* Raises the epoch, and waits until an older owner's lease is over. From then
 * on it stands in front of each write of the directory. ERR_FENCED. */
int checkpoint_open(struct checkpoint *c, struct directory *d,
		    const struct apply_setup *setup, struct err *e);
int checkpoint_store(struct checkpoint *c, struct err *e);
/* 1: out is what it says now; 0: there is none. */
int checkpoint_read(const struct checkpoint *c, struct checkpoint_state *out,
		    struct err *e);

/* -- late_write.c: a write that may have come behind those of a new owner
 * -------- */
struct late {
	const struct connector_target *target;
	const struct checkpoint *checkpoint; /* of the session that is_late */
	const struct entry_shape
		*shape; /* with key, the row that went; or NULL */
	struct bytes key;
};
/* Tells whoever is the owner by now, in a session of its own. */
int late_confess(const struct late *l, struct err *e);
/* Has all tables of the task compared. */
int late_raise(const struct checkpoint *c, struct err *e);
/* Never 0, and another one behind each late_raise. */
int late_stamp(const struct checkpoint *c, uint64_t *out, struct err *e);
const char *late_name(struct directory *d, const char *checkpoint_name);

/* -- watch.c: entries that an older owner may still make ------------------- */
int watch_open(struct directory *d, struct err *e);
/* Between two groups. It clears `scratch`. */
int watch_look(const struct checkpoint *c, const struct refer *r,
	       struct err *e);

/* -- the groups of the connector: apply.c, reader.c ------------------------ */
int directory_apply_open(const struct apply_setup *setup,
			 struct apply_handle **out, uint64_t *applied_index,
			 struct err *e);
int directory_apply_write(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e);
int directory_apply_refer(struct apply_handle *h, const struct apply_row *rows,
			  size_t n, struct row_deps *r, struct err *e);
int directory_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			       struct err *e);
int directory_apply_look(struct apply_handle *h, size_t table,
			 struct apply_sight *out, struct err *e);
void directory_apply_interrupt(struct apply_handle *h);
void directory_apply_close(struct apply_handle *h);

int directory_read_open(const struct connector_target *t,
			const struct connector_table *table,
			struct reader_handle **out, struct err *e);
int directory_read_next(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e);
int directory_read_find(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink,
			struct err *e);
void directory_read_include_foreign(struct reader_handle *h);
int directory_read_adopted(struct reader_handle *h,
			   const struct reader_row *row,
			   const struct reader_sink *sink, struct err *e);
uint64_t directory_read_estimate(struct reader_handle *h);
void directory_read_interrupt(struct reader_handle *h);
void directory_read_close(struct reader_handle *h);
extern const struct connector_links directory_links;

#endif
