#include "connectors/common/event/fact.h"

#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"

/* The release whose records these are, and who has written them. */
#define VERSION "3.7.1.Synod"
#define PG FACT_OF_POSTGRES
#define MY FACT_OF_MARIADB
#define MONGO FACT_OF_MONGODB
#define TABLES (PG | MY | FACT_OF_OTHERS)
#define ALL (TABLES | MONGO)

const struct fact fact_list[] = {
	{"", "op", FACT_OP, "string", true, ALL},
	{"", "ts_ms", FACT_MADE_MS, "int64", false, ALL},
	{"", "ts_us", FACT_MADE_US, "int64", false, TABLES},
	{"", "ts_ns", FACT_MADE_NS, "int64", false, TABLES},
	{"source", "version", FACT_VERSION, "string", true, ALL},
	{"source", "connector", FACT_CONNECTOR, "string", true, ALL},
	{"source", "name", FACT_NAME, "string", true, ALL},
	{"source", "ts_ms", FACT_COMMIT_MS, "int64", true, ALL},
	{"source", "snapshot", FACT_SNAPSHOT, "string", false, ALL},
	{"source", "db", FACT_DB, "string", true, ALL},
	{"source", "sequence", FACT_SEQUENCE, "string", false, ALL},
	{"source", "ts_us", FACT_COMMIT_US, "int64", false, ALL},
	{"source", "ts_ns", FACT_COMMIT_NS, "int64", false, ALL},
	{"source", "schema", FACT_SCHEMA, "string", true, PG},
	{"source", "table", FACT_TABLE, "string", false, TABLES},
	{"source", "txId", FACT_TXN_ID, "int64", false, PG},
	{"source", "lsn", FACT_LSN, "int64", false, PG},
	{"source", "xmin", FACT_NULL, "int64", false, PG},
	{"source", "origin", FACT_ORIGIN, "string", false, PG},
	{"source", "origin_lsn", FACT_NULL, "int64", false, PG},
	{"source", "server_id", FACT_SERVER, "int64", true, MY},
	{"source", "gtid", FACT_GTID, "string", false, MY},
	{"source", "file", FACT_FILE, "string", true, MY},
	{"source", "pos", FACT_POS, "int64", true, MY},
	{"source", "row", FACT_ROW, "int32", true, MY},
	{"source", "thread", FACT_THREAD, "int64", false, MY},
	{"source", "query", FACT_NULL, "string", false, MY},
	{"source", "collection", FACT_TABLE, "string", true, MONGO},
	{"source", "ord", FACT_ORD, "int32", true, MONGO},
	{"source", "lsid", FACT_SESSION, "string", false, MONGO},
	{"source", "txnNumber", FACT_TXN_NUMBER, "int64", false, MONGO},
	{"source", "wallTime", FACT_WALL_TIME, "int64", false, MONGO},
	{"transaction", "id", FACT_TRANSACTION_ID, "string", true, ALL},
	{"transaction", "total_order", FACT_TOTAL_ORDER, "int64", true, ALL},
	{"transaction", "data_collection_order", FACT_TABLE_ORDER, "int64",
	 true, ALL},
	{.name = NULL},
};

enum fact_sources fact_source_of(const struct origin_table *origin)
{
	if (origin->kind == NATIVE_POSTGRES || origin->kind == NATIVE_MARIADB)
		return origin->kind == NATIVE_POSTGRES ? PG : MY;
	return strcmp(origin->type, "mongodb") == 0 ? MONGO : FACT_OF_OTHERS;
}

bool fact_is_of(const struct fact *f, const struct origin_table *origin)
{
	return (f->sources & fact_source_of(origin)) != 0;
}

const struct fact *fact_find(const char *name)
{
	const char *dot = strchr(name, '.');
	const size_t len = dot ? (size_t)(dot - name) : 0;

	for (const struct fact *f = fact_list; f->name; f++)
		if (strcmp(f->name, dot ? dot + 1 : name) == 0 &&
		    (!dot || (strlen(f->part) == len &&
			      strncmp(f->part, name, len) == 0)))
			return f;
	return NULL;
}

static bool is_incremental(const struct fact_source *s)
{
	return s->row->kind == TXN_HEAL || s->row->kind == TXN_RESTORE ||
	       (s->place->load & ORIGIN_LOOKED_UP);
}

static const char *snapshot_of(const struct fact_source *s)
{
	const unsigned load = s->place->load;

	if (is_incremental(s))
		return "incremental";
	if (s->op != 'r')
		return "false";
	if (load & (ORIGIN_LAST | ORIGIN_LAST_OF_TABLE))
		return load & ORIGIN_LAST ? "last" : "last_in_data_collection";
	if (load & (ORIGIN_FIRST | ORIGIN_FIRST_OF_TABLE))
		return load & ORIGIN_FIRST ? "first"
					   : "first_in_data_collection";
	return "true";
}

/* The sync that wrote the row in the source, or NULL. */
static const char *origin_of(const struct fact_source *s)
{
	if (!s->place->sync_id)
		return NULL;
	const Synod__Definition__Definition *d = s->row->table->definition;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (d->syncs[i]->id == s->place->sync_id)
			return d->syncs[i]->name;
	return "(removed)";
}

/* NULL: the fact is no such text. */
static const char *text_of(enum fact_way way, const struct fact_source *s)
{
	switch (way) {
	case FACT_VERSION:
		return VERSION;
	case FACT_CONNECTOR:
		return s->origin->type;
	case FACT_NAME:
		return s->style->prefix;
	case FACT_DB:
		return s->origin->database;
	case FACT_SCHEMA:
		return s->origin->schema;
	case FACT_TABLE:
		return s->origin->table;
	case FACT_SNAPSHOT:
		return snapshot_of(s);
	case FACT_ORIGIN:
		return origin_of(s);
	case FACT_ID:
		return s->id;
	case FACT_DELETED:
		return s->op == 'd' ? "true" : "false";
	default:
		return NULL;
	}
}

static void put_known(struct value_buf *b, uint64_t n)
{
	if (n)
		put_u64(b, n);
	else
		put_raw(b, "null");
}

static void put_sequence(struct value_buf *b, const struct fact_source *s)
{
	if (s->origin->kind != NATIVE_POSTGRES || !s->place->at) {
		put_raw(b, "null");
		return;
	}
	const char *quote = s->place->commit_before ? "\\\"" : "";
	put_raw(b, "\"[");
	put_raw(b, quote);
	put_known(b, s->place->commit_before);
	put_raw(b, quote);
	put_raw(b, ",\\\"");
	put_u64(b, s->place->at);
	put_raw(b, "\\\"]\"");
}

static void put_transaction_id(struct value_buf *b, const struct fact_source *s)
{
	if (!s->total_order) {
		put_raw(b, "null");
	} else if (s->txn_name && s->txn_name[0]) {
		put_text(b, s->txn_name);
	} else if (s->place->gtid.len) {
		put_string(b, s->place->gtid);
	} else {
		put_char(b, '"');
		put_u64(b, s->place->txn_id);
		put_char(b, ':');
		put_u64(b, s->place->at);
		put_char(b, '"');
	}
}

static void put_transaction(struct value_buf *b, const struct fact_source *s)
{
	if (!s->total_order) {
		put_raw(b, "null");
		return;
	}
	put_raw(b, "{\"id\":");
	put_transaction_id(b, s);
	put_raw(b, ",\"total_order\":");
	put_u64(b, s->total_order);
	put_raw(b, ",\"data_collection_order\":");
	put_u64(b, s->table_order);
	put_char(b, '}');
}

static void put_clock(struct value_buf *b, enum fact_way way,
		      const struct fact_source *s)
{
	const bool is_commit = way >= FACT_COMMIT_MS && s->row->commit_us > 0;
	int64_t us = is_commit ? s->row->commit_us : s->made_us;

	/* The time of such a commit is only our capture's estimate. */
	if (way >= FACT_COMMIT_MS && s->place->time_s)
		us = s->place->time_s * INT64_C(1000000);
	if (way == FACT_COMMIT_TEXT) {
		put_char(b, '"');
		put_datetime(b, us, 3);
		put_raw(b, "Z\"");
		return;
	}
	put_i64(b,
		way == FACT_MADE_MS || way == FACT_COMMIT_MS ? us / 1000 : us);
	if (way == FACT_MADE_NS || way == FACT_COMMIT_NS)
		put_raw(b, "000");
}

static void put_place(struct value_buf *b, enum fact_way way,
		      const struct origin_place *p)
{
	if (way == FACT_FILE || (way == FACT_GTID && p->gtid.len))
		put_string(b, way == FACT_FILE ? p->file : p->gtid);
	else if (way == FACT_SERVER || way == FACT_ROW)
		put_u64(b, way == FACT_ROW ? p->row : p->server_id);
	else if (way == FACT_POS)
		put_u64(b, p->at);
	else if (way == FACT_TXN_ID || way == FACT_LSN)
		put_known(b, way == FACT_LSN ? p->at : p->txn_id);
	else
		put_known(b, way == FACT_THREAD ? p->thread_id : 0);
}

/* `at` is the cluster time, and `file` the session of a transaction. */
static void put_oplog_place(struct value_buf *b, enum fact_way way,
			    const struct fact_source *s)
{
	const struct origin_place *p = s->place;

	if (way == FACT_ORD)
		put_u64(b, (uint32_t)p->at);
	else if (way == FACT_WALL_TIME && s->op != 'r')
		put_clock(b, FACT_COMMIT_MS, s);
	else if (way == FACT_SESSION && p->file.len)
		put_string(b, p->file);
	else if (way == FACT_TXN_NUMBER && p->file.len)
		put_u64(b, p->txn_id);
	else
		put_raw(b, "null");
}

void fact_put(struct value_buf *b, enum fact_way way,
	      const struct fact_source *s)
{
	const char *text = text_of(way, s);

	if (text)
		put_text(b, text);
	else if (way == FACT_OP)
		put_string(b, (struct bytes){(const uint8_t *)&s->op, 1});
	else if (way >= FACT_MADE_MS && way <= FACT_COMMIT_TEXT)
		put_clock(b, way, s);
	else if (way == FACT_SEQUENCE)
		put_sequence(b, s);
	else if (way == FACT_LSN && is_incremental(s))
		put_known(b, 0);
	else if (way >= FACT_TXN_ID && way <= FACT_THREAD)
		put_place(b, way, s->place);
	else if (way >= FACT_ORD && way <= FACT_WALL_TIME)
		put_oplog_place(b, way, s);
	else if (way == FACT_IS_DELETED)
		put_raw(b, s->op == 'd' ? "true" : "false");
	else if (way == FACT_TRANSACTION)
		put_transaction(b, s);
	else if (way == FACT_TRANSACTION_ID)
		put_transaction_id(b, s);
	else if (way == FACT_TOTAL_ORDER || way == FACT_TABLE_ORDER)
		put_known(b, way == FACT_TOTAL_ORDER ? s->total_order
						     : s->table_order);
	else
		put_raw(b, "null");
}
