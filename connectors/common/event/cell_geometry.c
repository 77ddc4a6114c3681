/* Points and other shapes, as well-known binary with the lowest byte first. */
#include "connectors/common/event/cell.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/text.h"

enum { WKB_POINT = 1, WKB_LINE = 2, WKB_POLYGON = 3 };
enum { WKB_HEAD = 5, WKB_POINT_BYTES = 21, SRID_BYTES = 4 };

struct geometry_shape {
	double *numbers;
	size_t n;
};

static void add_number(struct value_buf *wkb, uint64_t n, size_t len)
{
	for (size_t i = 0; i < len; i++)
		*put_room(wkb, 1) = (uint8_t)(n >> 8 * i);
}

static uint64_t number_at(const uint8_t *at, size_t len)
{
	uint64_t n = 0;

	while (len--)
		n = n << 8 | at[len];
	return n;
}

static void put_wkb(struct value_buf *b, unsigned type, struct geometry_shape s)
{
	struct value_buf wkb = {0};

	add_number(&wkb, 1, 1);
	add_number(&wkb, type, 4);
	if (type == WKB_POLYGON)
		add_number(&wkb, 1, 4);
	if (type != WKB_POINT)
		add_number(&wkb, s.n / 2, 4);
	for (size_t i = 0; i < s.n; i++) {
		uint64_t bits;

		memcpy(&bits, &s.numbers[i], sizeof bits);
		add_number(&wkb, bits, sizeof bits);
	}
	put_raw(b, "\"wkb\":");
	put_base64(b, value_buf_view(&wkb));
	put_raw(b, ",\"srid\":null");
	value_buf_free(&wkb);
}

/* One member for each letter, and a comma behind it. */
static void put_members(struct value_buf *b, const char *letters,
			const double *numbers)
{
	for (size_t i = 0; letters[i]; i++) {
		put_string(b, (struct bytes){(const uint8_t *)&letters[i], 1});
		put_char(b, ':');
		put_real(b, numbers[i], false);
		put_char(b, ',');
	}
}

/* -- PostgreSQL ------------------------------------------------------------ */
/* It leaves room for the corners that a box or a ring gets. */
static bool read_shape(struct bytes text, struct arena *arena,
		       struct geometry_shape *out)
{
	*out = (struct geometry_shape){
		arena_zero(arena, text.len / 2 + 10, sizeof(double)), 0};
	for (size_t i = 0, from = 0; i <= text.len; i++) {
		if (i < text.len && !strchr("()[]{}<>,", text.data[i]))
			continue;
		if (i > from &&
		    text_read_f64((struct bytes){text.data + from, i - from},
				  &out->numbers[out->n++]))
			return false;
		from = i + 1;
	}
	return out->n >= 2;
}

static void put_geometry(struct value_buf *b, const struct native *n,
			 struct geometry_shape s, uint8_t bracket)
{
	double *at = s.numbers;

	if (native_is(n, "box")) {
		const double corners[] = {at[0], at[1], at[0], at[3], at[2],
					  at[3], at[2], at[1], at[0], at[1]};

		memcpy(at, corners, sizeof corners);
		s.n = sizeof corners / sizeof corners[0];
	} else if (native_is(n, "polygon") &&
		   (at[0] != at[s.n - 2] || at[1] != at[s.n - 1])) {
		at[s.n++] = at[0];
		at[s.n++] = at[1];
	}
	put_wkb(b, native_is(n, "box|polygon") ? WKB_POLYGON : WKB_LINE, s);
	put_raw(b, ",\"extensions\":{\"type\":");
	put_text(b, n->base);
	if (native_is(n, "path") && strchr("([", bracket))
		put_raw(b, bracket == '(' ? ",\"closed\":\"true\""
					  : ",\"closed\":\"false\"");
	put_char(b, '}');
}

static bool put_of_postgres(struct pen *p, const struct event_form *f,
			    struct bytes text)
{
	struct geometry_shape s;

	if (!read_shape(text, p->arena, &s))
		return false;
	if (f->way == WAY_GEOMETRY) {
		put_geometry(p->b, &f->native, s, text.data[0]);
		return s.n % 2 == 0;
	}
	if (f->way == WAY_LINE) {
		put_members(p->b, "abc", s.numbers);
		p->b->len--;
		return s.n == 3;
	}
	put_raw(p->b, f->way == WAY_CIRCLE ? "\"center\":{" : "");
	put_members(p->b, "xy", s.numbers);
	put_wkb(p->b, WKB_POINT, (struct geometry_shape){s.numbers, 2});
	if (f->way == WAY_POINT)
		return s.n == 2;
	put_raw(p->b, "},\"radius\":");
	put_real(p->b, s.numbers[2], false);
	return s.n == 3;
}

/* -- PostGIS: extended WKB in hex, which is passed on with its SRID -------- */
static int read_hex(struct bytes text, struct arena *arena, struct bytes *out)
{
	struct value_buf hex = {0};

	put_raw(&hex, "\\x");
	put_bytes(&hex, text);
	return text_read_bytes(value_buf_end(&hex, arena), arena, out);
}

static uint32_t word_at(struct bytes wkb, size_t offset)
{
	const uint32_t n = (uint32_t)number_at(wkb.data + offset, sizeof n);

	return wkb.data[0] ? n : __builtin_bswap32(n);
}

static bool put_of_postgis(struct pen *p, const struct event_form *f,
			   struct bytes text)
{
	enum { HAS_SRID = 0x20000000 };
	struct bytes wkb;

	if (read_hex(text, p->arena, &wkb) || wkb.len < WKB_HEAD + SRID_BYTES)
		return false;
	put_raw(p->b, "\"wkb\":");
	put_base64(p->b, wkb);
	put_raw(p->b, ",\"srid\":");
	if (word_at(wkb, 1) & HAS_SRID)
		put_i64(p->b, (int32_t)word_at(wkb, WKB_HEAD));
	else
		put_raw(p->b, "null");
	put_raw(p->b, f->way == WAY_GEOMETRY ? ",\"extensions\":null" : "");
	return true;
}

/* -- MariaDB: hex digits of the SRID and the binary ------------------------ */
static bool put_of_mariadb(struct pen *p, const struct event_form *f,
			   struct bytes text)
{
	struct bytes raw;

	if (read_hex(text, p->arena, &raw) || raw.len < SRID_BYTES + WKB_HEAD)
		return false;
	const struct bytes wkb = {raw.data + SRID_BYTES, raw.len - SRID_BYTES};
	const uint64_t srid = number_at(raw.data, SRID_BYTES);
	if (f->way == WAY_POINT) {
		double xy[2];

		if (wkb.len != WKB_POINT_BYTES || wkb.data[0] != 1)
			return false;
		const uint64_t bits[] = {number_at(wkb.data + WKB_HEAD, 8),
					 number_at(wkb.data + WKB_HEAD + 8, 8)};
		memcpy(xy, bits, sizeof xy);
		put_members(p->b, "xy", xy);
	}
	put_raw(p->b, "\"wkb\":");
	put_base64(p->b, wkb);
	put_raw(p->b, srid ? ",\"srid\":" : ",\"srid\":null");
	if (srid)
		put_i64(p->b, (int32_t)srid);
	put_raw(p->b, f->way == WAY_POINT ? "" : ",\"extensions\":null");
	return true;
}

enum cell_end cell_put_shape(struct pen *p, const struct event_form *f,
			     struct bytes text)
{
	put_char(p->b, '{');
	bool is_good = f->native.kind == NATIVE_MARIADB
			       ? put_of_mariadb(p, f, text)
		       : f->is_postgis ? put_of_postgis(p, f, text)
				       : put_of_postgres(p, f, text);
	put_char(p->b, '}');
	return is_good ? CELL_TOLD : CELL_UNFIT;
}
