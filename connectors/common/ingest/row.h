/* Row: the cells of one row of a table become a change, or a dead letter. The
 * inside of an ingest; a source that cuts its rows into cells by itself, as
 * that of CSV, enters here. On the thread of the handle. */
#ifndef CONNECTORS_COMMON_INGEST_ROW_H
#define CONNECTORS_COMMON_INGEST_ROW_H

#include "connectors/common/ingest/cell.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/common/ingest/topic.h"

/* Where the value of a field comes from. */
enum row_source {
	ROW_MEMBER,
	ROW_LEVEL, /* of the topic */
	ROW_TIME,  /* $time */
	ROW_KEY,   /* $key */
	ROW_TOPIC, /* $topic */
	ROW_VALUE, /* $value: all of the message */
	ROW_RETIRED,
	ROW__N
};

struct row_field {
	const char *name;
	enum row_source source;
	size_t level;
	struct cell_field form;
	bool is_key, is_nullable, has_default;
	bool is_padded;   /* char(n): trailing blanks are not part of a value */
	bool keeps_value; /* An empty value is emitted as absent. */
	bool checks_spelling; /* until misspelled.h has reported the field */
};

struct row_table {
	const struct connector_table *table;
	struct topic topic;
	struct row_field *fields;
	size_t n_fields, n_keys; /* the key stands first */
	struct ingest *in;       /* NULL: it is only described */
	bool was_debezium;       /* its last message */
	/* Of the row at hand, one a field. */
	struct ingest_cell *cells;
	struct value *values;
};

/* In the order of ingest_missings. */
enum row_missing { ROW_KEEP, ROW_NULL, ROW_REFUSE };

struct ingest {
	struct row_table *tables; /* as in the setup */
	size_t n_tables;
	const struct meter_board *meters;
	enum row_missing missing;
	bool is_row; /* no message is taken for an envelope */
	struct cell_manner manner;
	struct arena arena;
	struct arena scratch; /* of the row at hand */
	struct value_buf key;
	/* Rows are those of a snapshot: targets write only what differs. */
	bool has_snapshots;
	/* If set, it gets the key of each row or dead letter in place of the
	 * writer. The key is lent; it is empty if it cannot be read. */
	void (*take_key)(void *ctx, struct bytes key);
	void *key_ctx;
};

/* Describes a table; what it has lives in the arena. */
void row_table_init(struct row_table *t, const struct connector_table *table,
		    char separator, struct arena *arena);

/* 0: a row may be without the field. Else ERR_DATA, and what helps. */
int row_may_lack(const struct ingest *in, const struct row_field *f,
		 struct err *e);

/* All cells are missing again. */
void row_clear(struct ingest *in, struct row_table *t);
/* The cells of members are filled: the row is so, or is gone. */
void row_put(struct ingest *in, struct row_table *t,
	     const struct ingest_message *m, struct change_writer *w);
void row_delete(struct ingest *in, struct row_table *t,
		const struct ingest_message *m, struct change_writer *w);
/* Likewise: it has the key of these cells now, and keeps its other values. */
void row_move(struct ingest *in, struct row_table *t,
	      const struct ingest_cell *heir, const struct ingest_message *m,
	      struct change_writer *w);
/* A dead letter of what has no key: one for each place. */
void row_refuse(const struct row_table *t, const struct ingest_message *m,
		const char *why, struct change_writer *w);
/* Likewise for a row whose key cells are filled. */
void row_refuse_keyed(struct row_table *t, const struct ingest_message *m,
		      const char *why, struct change_writer *w);

/* -- ingest.c ------------------------------------------------------- */
/* What somebody wrote; "" for a preset, which says nothing of what comes. */
const char *ingest_written(const struct option_source *s, const char *name);
/* As ingest_take, for this table, whatever the topic is. */
void ingest_take_for(struct ingest *in, struct row_table *t,
		     const struct ingest_message *m, struct change_writer *w);

#endif
