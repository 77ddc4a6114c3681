#include "connectors/mysql/binlog_rows.h"

#include "base/check.h"

/* Bytes of so many digits in front of or behind the point. */
static size_t decimal_bytes(unsigned digits)
{
	static const uint8_t rest[] = {0, 1, 1, 2, 2, 3, 3, 4, 4};

	return digits / 9 * 4 + rest[digits % 9];
}

static struct bytes take_counted_cell(struct cursor *c, size_t len_bytes)
{
	return cursor_bytes(c, cursor_little(c, len_bytes));
}

static struct bytes take_cell(struct cursor *c,
			      const struct binlog_column *column)
{
	size_t fraction = (column->size + 1) / 2;

	switch (column->type) {
	case BINLOG_TINY:
	case BINLOG_YEAR:
		return cursor_bytes(c, 1);
	case BINLOG_SHORT:
		return cursor_bytes(c, 2);
	case BINLOG_INT24:
	case BINLOG_DATE:
	case BINLOG_NEWDATE:
	case BINLOG_TIME_OLD:
		return cursor_bytes(c, 3);
	case BINLOG_LONG:
	case BINLOG_FLOAT:
	case BINLOG_TIMESTAMP_OLD:
		return cursor_bytes(c, 4);
	case BINLOG_LONGLONG:
	case BINLOG_DOUBLE:
	case BINLOG_DATETIME_OLD:
		return cursor_bytes(c, 8);
	case BINLOG_TIMESTAMP:
		return cursor_bytes(c, 4 + fraction);
	case BINLOG_DATETIME:
		return cursor_bytes(c, 5 + fraction);
	case BINLOG_TIME:
		return cursor_bytes(c, 3 + fraction);
	case BINLOG_BIT:
		return cursor_bytes(c, (column->size + 7) / 8);
	case BINLOG_DECIMAL:
		return cursor_bytes(
			c, decimal_bytes(column->precision - column->scale) +
				   decimal_bytes(column->scale));
	case BINLOG_ENUM:
	case BINLOG_SET:
		return cursor_bytes(c, column->size);
	case BINLOG_STRING:
	case BINLOG_VARCHAR:
	case BINLOG_VARCHAR_PACKED:
	case BINLOG_VAR_STRING:
		return take_counted_cell(c, column->size < 256 ? 1 : 2);
	default: /* blobs of all kinds; binlog_map refused others */
		return take_counted_cell(c, column->size);
	}
}

static bool has_bit(struct bytes bits, uint32_t i)
{
	return bits.data[i / 8] >> (i % 8) & 1;
}

static void read_image(struct cursor *c, const struct binlog_map *m,
		       struct bytes is_told, struct binlog_cell *cells)
{
	uint32_t n = 0, place = 0;

	for (uint32_t i = 0; i < m->n; i++)
		n += has_bit(is_told, i);
	struct bytes is_null = cursor_bytes(c, (n + 7) / 8);
	if (c->is_bad)
		return;
	for (uint32_t i = 0; i < m->n; i++) {
		cells[i] = (struct binlog_cell){BINLOG_CELL_ABSENT, {0}};
		if (!has_bit(is_told, i))
			continue;
		cells[i].state = has_bit(is_null, place++) ? BINLOG_CELL_NULL
							   : BINLOG_CELL_SET;
		if (cells[i].state == BINLOG_CELL_SET)
			cells[i].data = take_cell(c, &m->columns[i]);
	}
}

int binlog_next_row(const struct binlog_map *m, const struct binlog_event *rows,
		    struct bytes *at, struct binlog_cell *before,
		    struct binlog_cell *after)
{
	struct cursor c = cursor_of(*at);

	CHECK(rows->kind == BINLOG_ROWS);
	if (m->n != rows->rows.n_columns || m->id != rows->rows.table_id)
		return ERR_CORRUPT;
	if (at->len == 0)
		return 0;
	if (rows->rows.op != BINLOG_WRITE)
		read_image(&c, m, rows->rows.has_before, before);
	if (rows->rows.op != BINLOG_DELETE)
		read_image(&c, m, rows->rows.has_after, after);
	/* A row of no bytes would never end. */
	if (c.is_bad || c.at == at->data)
		return ERR_CORRUPT;
	*at = (struct bytes){c.at, (size_t)(c.end - c.at)};
	return 1;
}
