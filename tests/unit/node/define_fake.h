/* Connectors over tables that the test writes down, one line a column, and
 * definitions compiled against them. */
#ifndef TESTS_UNIT_NODE_DEFINE_FAKE_H
#define TESTS_UNIT_NODE_DEFINE_FAKE_H

#include "node/define/define.h"

struct fake_column {
	const char *connection, *table; /* NULL ends the list */
	const char *name, *native;
	enum value_type type;
	bool is_key, is_nullable, is_generated;
	const char *preset;
	bool is_unlogged; /* its table */
	bool is_counted;  /* the system numbers new rows */
};

/* A row whose key is a number, and its texts. */
enum { FAKE_TEXTS = 2 };
struct fake_row {
	const char *connection, *table; /* NULL ends the list */
	int64_t id;
	const char *texts[FAKE_TEXTS];
};

struct fake_world {
	const struct fake_column *columns;
	const struct fake_row *rows; /* NULL: there are none */
	const char *down;            /* a connection that does not answer */
	const struct define_others *others; /* who ask it instead */
	const char *teller;  /* one whose updates tell what they changed */
	bool has_types;      /* refuses by the contract of types */
	const char *refused; /* a native type that holds only itself */
	/* A finding of check: on this connection. */
	const char *finding, *finding_text, *finding_repair;
	bool is_finding_fatal;
	/* What two connections say of a foreign key: the first changes rows by
	 * it and does not tell; the other one has one like it, or not. */
	struct fake_fact {
		const char *connection, *fact, *replace;
		bool needs;
		/* Of this table, as long as it is checked; NULL: the first. */
		const char *table, *lacks;
	} facts[3];
	/* Foreign keys of one column, to the id of the parent. Without a
	 * parent: the column and id are unique. */
	const struct fake_key {
		const char *connection, *table, *column, *parent;
	} * keys;          /* NULL: none; a table that is NULL ends them */
	uint32_t level;    /* of the cluster; 0: an old one */
	bool creates;      /* --create */
	bool makes;        /* and they are made */
	size_t n_ran;      /* statements */
	int alter_code;    /* of the next DDL; 0: it is done */
	size_t n_altered;  /* DDL that was done */
	size_t n_sessions; /* in which tables were described */
	/* Comes by itself with the next DDL; NULL: nothing. */
	const struct fake_column *late;
	const struct connector *kind; /* a fourth one; or NULL */
};

/* What the connectors below see. */
extern struct fake_world fake_world;

/* A connector_list: "sqlite", "postgresql", "mariadb". */
const struct connector *fake_connector(size_t i);

/* A definition that was read, planned and compared. */
struct fake_plan {
	struct config_problems problems;
	struct define_plan plan;
	int code;
	struct err e;
	char *shown; /* problems as they are printed */
	char *lines; /* "+ sync stock | new | a <-> b, 1 table\n..." */
};

/* current may be NULL. */
void fake_plan(struct fake_plan *p, const char *text,
	       const Synod__Definition__Definition *current, bool prune);
/* The same where nothing is in force. */
void fake_first(struct fake_plan *p, const char *text);
/* The same behind that plan, which may be NULL; it fails the test unless a
 * definition comes of it. */
const Synod__Definition__Definition *fake_next(struct fake_plan *p,
					       const char *text,
					       const struct fake_plan *before,
					       bool prune);
void fake_plan_clear(struct fake_plan *p);

/* The problems of a first definition have this part. Refused: and no
 * definition comes of it. */
void assert_shows(const char *text, const char *part);
void assert_refused(const char *text, const char *part);
/* A text without problems; define_text_free it. */
struct define_text *fake_read(const char *text);

#endif
