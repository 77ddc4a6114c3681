#include "connectors/mysql/width.h"

#include "connectors/native.h"

enum { WIDTH_UUID_BYTES = 16, WIDTH_INET4_BYTES = 4 };

static struct width of_int(unsigned bits, bool is_unsigned)
{
	return (struct width){.kind = WIDTH_INT,
			      .a = is_unsigned ? bits : bits - 1,
			      .b = is_unsigned ? 0 : bits - 1};
}

static struct width width_of(enum width_kind kind, uint64_t a)
{
	return (struct width){.kind = kind, .a = a};
}

struct width my_width_of_map(const struct binlog_column *c)
{
	switch (c->type) {
	case BINLOG_TINY:
		return of_int(8, c->is_unsigned);
	case BINLOG_SHORT:
		return of_int(16, c->is_unsigned);
	case BINLOG_INT24:
		return of_int(24, c->is_unsigned);
	case BINLOG_LONG:
		return of_int(32, c->is_unsigned);
	case BINLOG_LONGLONG:
		return of_int(64, c->is_unsigned);
	case BINLOG_DECIMAL:
		return (struct width){.kind = WIDTH_DECIMAL,
				      .a = (uint64_t)c->precision - c->scale,
				      .b = c->scale};
	case BINLOG_FLOAT:
	case BINLOG_DOUBLE:
		return width_of(WIDTH_FLOAT, c->size);
	case BINLOG_STRING:
	case BINLOG_VARCHAR:
	case BINLOG_VAR_STRING:
		return width_of(WIDTH_BYTES, c->size);
	case BINLOG_BLOB:
		return width_of(WIDTH_BYTES,
				(UINT64_C(1) << (8 * c->size)) - 1);
	case BINLOG_BIT:
		return width_of(WIDTH_BIT, c->size);
	case BINLOG_ENUM:
	case BINLOG_SET:
		return width_of(WIDTH_LABELS, c->n_labels);
	case BINLOG_TIME:
	case BINLOG_DATETIME:
	case BINLOG_TIMESTAMP:
		return width_of(WIDTH_SECOND, c->size);
	default:
		return width_of(WIDTH_UNKNOWN, 0);
	}
}

static uint64_t count_labels(const struct native *n)
{
	const char *at = NULL;
	uint64_t count = 0;
	char label[4];

	while (native_label(n, &at, label, sizeof label))
		count++;
	return count;
}

static unsigned bits_of(const struct native *n)
{
	static const struct {
		const char *base;
		unsigned bits;
	} ints[] = {{"tinyint", 8},
		    {"smallint", 16},
		    {"mediumint", 24},
		    {"int", 32},
		    {"bigint", 64}};

	for (size_t i = 0; i < sizeof ints / sizeof *ints; i++)
		if (native_is(n, ints[i].base))
			return ints[i].bits;
	return 0;
}

struct width my_width_of_schema(const struct my_schema_column *c)
{
	struct native n = native_parse(NATIVE_MARIADB, c->native);
	unsigned bits = bits_of(&n);

	if (bits)
		return of_int(bits, n.is_unsigned);
	if (native_is(&n, "decimal"))
		return (struct width){.kind = WIDTH_DECIMAL,
				      .a = (uint64_t)(n.first - n.second),
				      .b = (uint64_t)n.second};
	if (native_is(&n, "float|double"))
		return width_of(WIDTH_FLOAT, native_is(&n, "float") ? 4 : 8);
	if (native_is(&n, "enum|set"))
		return width_of(WIDTH_LABELS, count_labels(&n));
	if (native_is(&n, "bit"))
		return width_of(WIDTH_BIT, (uint64_t)n.first);
	if (native_is(&n, "time|datetime|timestamp"))
		return width_of(WIDTH_SECOND,
				n.first < 0 ? 0 : (uint64_t)n.first);
	if (native_is(&n, "uuid|inet6"))
		return width_of(WIDTH_BYTES, WIDTH_UUID_BYTES);
	if (native_is(&n, "inet4"))
		return width_of(WIDTH_BYTES, WIDTH_INET4_BYTES);
	if (c->max_octets && !c->is_compressed)
		return width_of(WIDTH_BYTES, c->max_octets);
	return width_of(WIDTH_UNKNOWN, 0);
}

bool my_width_exceeds(const struct width *now, const struct width *was)
{
	if (now->kind == WIDTH_UNKNOWN || was->kind == WIDTH_UNKNOWN)
		return false;
	return now->kind != was->kind || now->a > was->a || now->b > was->b;
}
