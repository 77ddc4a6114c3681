#include "connectors/mysql/binlog_map.h"

#include "base/check.h"

/* Fields of the metadata behind the columns. */
enum {
	META_SIGNS = 1,
	META_DEFAULT_CHARSET,
	META_CHARSETS,
	META_NAMES,
	META_SET_LABELS,
	META_ENUM_LABELS,
	META_GEOMETRY,
	META_KEY,
	META_KEY_PREFIX,
	META_LABEL_DEFAULT_CHARSET,
	META_LABEL_CHARSETS,
};

/* -- columns --------------------------------------------------------------- */
/* CHAR, ENUM and SET come as one type; two bits of the length of a CHAR are
 * hidden, inverted, in its type. */
static void resolve_string(struct binlog_column *c, uint8_t type, uint8_t len)
{
	if (type == BINLOG_ENUM || type == BINLOG_SET) {
		c->type = (enum binlog_type)type;
		c->size = len;
		return;
	}
	c->type = BINLOG_STRING;
	c->size = len | ((((uint32_t)type & 0x30) ^ 0x30) << 4);
}

static bool is_fraction(uint32_t digits)
{
	return digits <= 6;
}

/* What is told of a type beside its code. False: that cannot be. */
static bool read_size(struct cursor *meta, struct binlog_column *c)
{
	if (c->type == BINLOG_VECTOR)
		c->type = BINLOG_BLOB;
	switch (c->type) {
	case BINLOG_FLOAT:
	case BINLOG_DOUBLE:
		c->size = (uint32_t)cursor_little(meta, 1);
		return c->size == (c->type == BINLOG_FLOAT ? 4 : 8);
	case BINLOG_BLOB:
	case BINLOG_BLOB_PACKED:
	case BINLOG_GEOMETRY:
	case BINLOG_JSON:
	case BINLOG_TINY_BLOB:
	case BINLOG_MEDIUM_BLOB:
	case BINLOG_LONG_BLOB:
		c->size = (uint32_t)cursor_little(meta, 1);
		return c->size >= 1 && c->size <= 4;
	case BINLOG_VARCHAR:
	case BINLOG_VARCHAR_PACKED:
	case BINLOG_VAR_STRING:
		c->size = (uint32_t)cursor_little(meta, 2);
		return true;
	case BINLOG_STRING:
	case BINLOG_ENUM:
	case BINLOG_SET: {
		uint8_t real = (uint8_t)cursor_little(meta, 1);
		resolve_string(c, real, (uint8_t)cursor_little(meta, 1));
		if (c->type == BINLOG_ENUM)
			return c->size == 1 || c->size == 2;
		return c->type != BINLOG_SET || (c->size >= 1 && c->size <= 8);
	}
	case BINLOG_BIT:
		c->size = (uint32_t)cursor_little(meta, 1);
		c->size += 8 * (uint32_t)cursor_little(meta, 1);
		return c->size >= 1 && c->size <= 64;
	case BINLOG_DECIMAL:
		c->precision = (uint8_t)cursor_little(meta, 1);
		c->scale = (uint8_t)cursor_little(meta, 1);
		return c->precision >= 1 && c->precision <= 65 &&
		       c->scale <= c->precision;
	case BINLOG_TIMESTAMP:
	case BINLOG_DATETIME:
	case BINLOG_TIME:
		c->size = (uint32_t)cursor_little(meta, 1);
		return is_fraction(c->size);
	case BINLOG_TINY:
	case BINLOG_SHORT:
	case BINLOG_LONG:
	case BINLOG_INT24:
	case BINLOG_LONGLONG:
	case BINLOG_YEAR:
	case BINLOG_DATE:
	case BINLOG_NEWDATE:
	case BINLOG_TIMESTAMP_OLD:
	case BINLOG_TIME_OLD:
	case BINLOG_DATETIME_OLD:
		return true;
	default:
		return false; /* a type whose rows nobody could cut */
	}
}

/* -- metadata -------------------------------------------------------------- */
static bool is_numeric(const struct binlog_column *c)
{
	switch (c->type) {
	case BINLOG_TINY:
	case BINLOG_SHORT:
	case BINLOG_LONG:
	case BINLOG_INT24:
	case BINLOG_LONGLONG:
	case BINLOG_FLOAT:
	case BINLOG_DOUBLE:
	case BINLOG_DECIMAL:
	case BINLOG_YEAR:
		return true;
	default:
		return false;
	}
}

static bool is_text_column(const struct binlog_map *m,
			   const struct binlog_column *c)
{
	switch (c->type) {
	case BINLOG_STRING:
	case BINLOG_VAR_STRING:
	case BINLOG_VARCHAR:
	case BINLOG_VARCHAR_PACKED:
	case BINLOG_BLOB:
	case BINLOG_BLOB_PACKED:
	case BINLOG_TINY_BLOB:
	case BINLOG_MEDIUM_BLOB:
	case BINLOG_LONG_BLOB:
		return true;
	case BINLOG_GEOMETRY:
		return !m->is_mysql;
	default:
		return false;
	}
}

static bool is_labelled(const struct binlog_map *m,
			const struct binlog_column *c)
{
	(void)m;
	return c->type == BINLOG_ENUM || c->type == BINLOG_SET;
}

static bool read_signs(struct cursor *c, struct binlog_map *m)
{
	size_t place = 0;
	uint8_t bits = 0;

	for (uint32_t i = 0; i < m->n; i++) {
		if (!is_numeric(&m->columns[i]))
			continue;
		if (place % 8 == 0)
			bits = (uint8_t)cursor_little(c, 1);
		m->columns[i].is_unsigned = bits >> (7 - place % 8) & 1;
		place++;
	}
	return !c->is_bad;
}

typedef bool (*column_fits)(const struct binlog_map *m,
			    const struct binlog_column *c);

static bool read_charsets(struct cursor *c, struct binlog_map *m,
			  column_fits fits)
{
	for (uint32_t i = 0; i < m->n; i++) {
		if (!fits(m, &m->columns[i]))
			continue;
		uint64_t id = binlog_take_packed(c);
		if (id > UINT32_MAX)
			return false;
		m->columns[i].collation = (uint32_t)id;
	}
	return !c->is_bad;
}

/* One for all, and pairs (place among those columns, charset) for the others.
 */
static bool read_default_charset(struct cursor *c, struct binlog_map *m,
				 column_fits fits)
{
	uint64_t all = binlog_take_packed(c);
	uint64_t place = UINT64_MAX, other = 0, at = 0;

	if (c->is_bad || all > UINT32_MAX)
		return false;
	for (uint32_t i = 0; i < m->n; i++) {
		if (!fits(m, &m->columns[i]))
			continue;
		if (c->at < c->end && (place == UINT64_MAX || place < at)) {
			place = binlog_take_packed(c);
			other = binlog_take_packed(c);
			if (c->is_bad || place < at || other > UINT32_MAX)
				return false;
		}
		m->columns[i].collation = (uint32_t)(place == at ? other : all);
		at++;
	}
	return true;
}

static bool read_names(struct cursor *c, struct binlog_map *m)
{
	for (uint32_t i = 0; i < m->n; i++) {
		uint64_t len = binlog_take_packed(c);
		m->columns[i].name = cursor_bytes(c, len);
		if (c->is_bad || len == 0)
			return false;
	}
	m->has_names = true;
	return true;
}

static bool read_labels(struct cursor *c, struct binlog_map *m,
			enum binlog_type type, struct arena *arena)
{
	for (uint32_t i = 0; i < m->n; i++) {
		struct binlog_column *column = &m->columns[i];
		if (column->type != type)
			continue;
		uint64_t n = binlog_take_packed(c);
		/* Each has a length of at least one byte. */
		if (c->is_bad || n > (size_t)(c->end - c->at))
			return false;
		column->n_labels = (uint32_t)n;
		column->labels =
			arena_alloc(arena, (n + 1) * sizeof *column->labels);
		for (uint64_t j = 0; j < n; j++) {
			uint64_t len = binlog_take_packed(c);
			column->labels[j] = cursor_bytes(c, len);
		}
	}
	return !c->is_bad;
}

static bool read_map_key(struct cursor *c, struct binlog_map *m,
			 bool has_prefix)
{
	while (c->at < c->end && !c->is_bad) {
		uint64_t place = binlog_take_packed(c);
		if (has_prefix)
			binlog_take_packed(c);
		if (c->is_bad || place >= m->n)
			return false;
		m->columns[place].is_key = true;
	}
	return !c->is_bad;
}

static bool read_meta(uint8_t type, struct bytes body, struct binlog_map *m,
		      struct arena *arena)
{
	struct cursor c = cursor_of(body);

	switch (type) {
	case META_SIGNS:
		return read_signs(&c, m);
	case META_DEFAULT_CHARSET:
		return read_default_charset(&c, m, is_text_column);
	case META_CHARSETS:
		return read_charsets(&c, m, is_text_column);
	case META_NAMES:
		return read_names(&c, m);
	case META_SET_LABELS:
		return read_labels(&c, m, BINLOG_SET, arena);
	case META_ENUM_LABELS:
		return read_labels(&c, m, BINLOG_ENUM, arena);
	case META_KEY:
	case META_KEY_PREFIX:
		return read_map_key(&c, m, type == META_KEY_PREFIX);
	case META_LABEL_DEFAULT_CHARSET:
		return read_default_charset(&c, m, is_labelled);
	case META_LABEL_CHARSETS:
		return read_charsets(&c, m, is_labelled);
	default: /* geometry; what newer servers say besides */
		return true;
	}
}

/* -- the whole ------------------------------------------------------------- */
static struct bytes take_map_name(struct cursor *c)
{
	struct bytes name = cursor_bytes(c, (size_t)cursor_little(c, 1));

	if (cursor_little(c, 1) != 0)
		c->is_bad = true;
	return name;
}

static bool read_map_columns(struct cursor *c, struct binlog_map *m,
			     struct arena *arena)
{
	uint64_t n = binlog_take_packed(c);
	struct bytes types = cursor_bytes(c, n);
	uint64_t meta_len = binlog_take_packed(c);
	struct cursor meta = cursor_of(cursor_bytes(c, meta_len));

	if (c->is_bad || n == 0 || n > BINLOG_COLUMNS_MAX)
		return false;
	struct bytes nullable = cursor_bytes(c, (n + 7) / 8);
	if (c->is_bad)
		return false;
	m->n = (uint32_t)n;
	m->columns = arena_alloc(arena, n * sizeof *m->columns);
	for (uint32_t i = 0; i < m->n; i++) {
		struct binlog_column *column = &m->columns[i];
		*column = (struct binlog_column){
			.type = (enum binlog_type)types.data[i],
			.is_nullable = nullable.data[i / 8] >> (i % 8) & 1};
		if (!read_size(&meta, column))
			return false;
	}
	return !meta.is_bad;
}

static struct binlog_map read_names_of_table(const struct binlog_event *event,
					     struct cursor *c)
{
	struct binlog_map m = {.id = event->map.table_id,
			       .is_mysql = event->map.is_mysql};

	CHECK(event->kind == BINLOG_TABLE_MAP);
	m.database = take_map_name(c);
	m.table = take_map_name(c);
	return m;
}

int binlog_map_read_names(const struct binlog_event *event,
			  struct binlog_map *out)
{
	struct cursor c = cursor_of(event->map.body);
	struct binlog_map m = read_names_of_table(event, &c);

	if (c.is_bad)
		return ERR_CORRUPT;
	*out = m;
	return 0;
}

int binlog_map_read(const struct binlog_event *event, struct arena *arena,
		    struct binlog_map *out)
{
	struct cursor c = cursor_of(event->map.body);
	struct binlog_map m = read_names_of_table(event, &c);

	if (!read_map_columns(&c, &m, arena))
		return ERR_CORRUPT;
	while (c.at < c.end && !c.is_bad) {
		uint8_t type = (uint8_t)cursor_little(&c, 1);
		struct bytes meta = cursor_bytes(&c, binlog_take_packed(&c));
		if (c.is_bad || !read_meta(type, meta, &m, arena))
			return ERR_CORRUPT;
	}
	if (c.is_bad)
		return ERR_CORRUPT;
	*out = m;
	return 0;
}
