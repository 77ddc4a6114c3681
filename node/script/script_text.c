/* Texts, beyond case and blanks. Places and lengths count characters of UTF-8.
 * A number stands for its text, and a nil among the arguments gives nil. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/script/script_inner.h"
#include "proto/limits.h"

static void add_text(luaL_Buffer *buf, struct bytes text)
{
	luaL_addlstring(buf, (const char *)text.data, text.len);
}

static struct bytes first_of(struct bytes text, lua_Integer n)
{
	return (struct bytes){text.data, script_text_offset(text, n + 1)};
}

static struct bytes text_behind(struct bytes text, size_t len)
{
	return (struct bytes){text.data + len, text.len - len};
}

/* NULL: it is not there. */
static const uint8_t *find_text(struct bytes text, struct bytes part)
{
	return memmem(text.data, text.len, part.data, part.len);
}

/* A count of characters. No result has more. */
static lua_Integer count_at(lua_State *L, int at)
{
	lua_Integer n = luaL_checkinteger(L, at);

	luaL_argcheck(L, n >= 0, at, "must not be negative");
	return n < (lua_Integer)LIMIT_SCRIPT_BYTES
		       ? n
		       : (lua_Integer)LIMIT_SCRIPT_BYTES;
}

/* So many characters of fill, again and again. */
static void add_fill(luaL_Buffer *buf, struct bytes fill, lua_Integer n)
{
	lua_Integer each = script_text_count(fill);

	for (; n >= each; n -= each) {
		script_charge(buf->L, fill.len);
		add_text(buf, fill);
	}
	add_text(buf, first_of(fill, n));
}

static struct bytes fill_at(lua_State *L, int at, const char *usual)
{
	struct bytes fill = bytes_of_text(usual);

	if (!lua_isnoneornil(L, at))
		fill = script_text_at(L, at);
	luaL_argcheck(L, script_text_count(fill) > 0, at, "must not be empty");
	return fill;
}

/* -- parts ----------------------------------------------------------------- */

static int text_left(lua_State *L)
{
	if (script_has_nil(L, 2))
		return 1;
	struct bytes part = first_of(script_text_at(L, 1), count_at(L, 2));
	script_text_push(L, part);
	return 1;
}

static int text_right(lua_State *L)
{
	if (script_has_nil(L, 2))
		return 1;
	struct bytes text = script_text_at(L, 1);
	lua_Integer n_before = script_text_count(text) - count_at(L, 2);
	script_text_push(L, text_behind(text, first_of(text, n_before).len));
	return 1;
}

static int text_find(lua_State *L)
{
	if (script_has_nil(L, 2))
		return 1;
	struct bytes text = script_text_at(L, 1);
	const uint8_t *at = find_text(text, script_text_at(L, 2));
	if (!at) {
		lua_pushnil(L);
		return 1;
	}
	text.len = (size_t)(at - text.data);
	lua_pushinteger(L, script_text_count(text) + 1);
	return 1;
}

static int has_at_end(lua_State *L, bool is_last)
{
	if (script_has_nil(L, 2))
		return 1;
	struct bytes text = script_text_at(L, 1), part = script_text_at(L, 2);
	bool has = part.len <= text.len;
	if (has && is_last)
		text = text_behind(text, text.len - part.len);
	lua_pushboolean(L, has && memcmp(text.data, part.data, part.len) == 0);
	return 1;
}

static int text_starts_with(lua_State *L)
{
	return has_at_end(L, false);
}

static int text_ends_with(lua_State *L)
{
	return has_at_end(L, true);
}

/* Takes the next part off the front. False: it was the last one. */
static bool take_part(lua_State *L, struct bytes *rest, struct bytes between,
		      struct bytes *out)
{
	const uint8_t *at = find_text(*rest, between);

	*out = *rest;
	if (!at)
		return false;
	out->len = (size_t)(at - rest->data);
	*rest = text_behind(*rest, out->len + between.len);
	script_charge(L, out->len + between.len);
	return true;
}

static void push_parts(lua_State *L, struct bytes text, struct bytes between)
{
	struct bytes part;
	bool has_more = true;

	lua_newtable(L);
	for (lua_Integer i = 1; has_more; i++) {
		script_count(L, 1);
		has_more = take_part(L, &text, between, &part);
		script_text_push(L, part);
		lua_rawseti(L, -2, i);
	}
}

static int text_split(lua_State *L)
{
	bool wants_one = !lua_isnone(L, 3), has_more = true;
	struct bytes part = {0};

	if (script_has_nil(L, wants_one ? 3 : 2))
		return 1;
	struct bytes text = script_text_at(L, 1),
		     between = script_text_at(L, 2);
	luaL_argcheck(L, between.len > 0, 2, "must not be empty");
	if (!wants_one) {
		push_parts(L, text, between);
		return 1;
	}
	lua_Integer n = luaL_checkinteger(L, 3);
	luaL_argcheck(L, n != 0, 3, "parts are numbered from 1");
	if (n < 0) {
		lua_Integer n_parts = 1;
		for (struct bytes rest = text;
		     take_part(L, &rest, between, &part);)
			n_parts++;
		n += n_parts + 1;
	}
	bool is_there = n > 0;
	for (; n > 0 && has_more; n--)
		has_more = take_part(L, &text, between, &part);
	if (is_there && n == 0)
		script_text_push(L, part);
	else
		lua_pushnil(L);
	return 1;
}

/* -- other texts ----------------------------------------------------------- */

static int text_replace(lua_State *L)
{
	struct bytes part;
	luaL_Buffer buf;

	if (script_has_nil(L, 3))
		return 1;
	struct bytes text = script_text_at(L, 1), what = script_text_at(L, 2),
		     by = script_text_at(L, 3);
	luaL_buffinit(L, &buf);
	while (what.len && take_part(L, &text, what, &part)) {
		add_text(&buf, part);
		add_text(&buf, by);
	}
	add_text(&buf, text);
	luaL_pushresult(&buf);
	return 1;
}

/* A longer text stays whole: cut, two numbers would become one. */
static int pad_text(lua_State *L, bool is_left)
{
	luaL_Buffer buf;

	if (script_has_nil(L, 2))
		return 1;
	struct bytes text = script_text_at(L, 1), fill = fill_at(L, 3, " ");
	lua_Integer n = count_at(L, 2) - script_text_count(text);
	luaL_buffinit(L, &buf);
	if (!is_left)
		add_text(&buf, text);
	add_fill(&buf, fill, n);
	if (is_left)
		add_text(&buf, text);
	luaL_pushresult(&buf);
	return 1;
}

static int text_lpad(lua_State *L)
{
	return pad_text(L, true);
}

static int text_rpad(lua_State *L)
{
	return pad_text(L, false);
}

/* Of a text that is so short that nothing would be hidden, all is. */
static int text_mask(lua_State *L)
{
	luaL_Buffer buf;

	if (script_has_nil(L, 1))
		return 1;
	struct bytes text = script_text_at(L, 1), fill = fill_at(L, 4, "*");
	lua_Integer n = script_text_count(text);
	lua_Integer n_first = luaL_opt(L, count_at, 2, 0);
	lua_Integer n_last = luaL_opt(L, count_at, 3, 0);
	if (n_first + n_last >= n)
		n_first = n_last = 0;
	luaL_buffinit(L, &buf);
	add_text(&buf, first_of(text, n_first));
	add_fill(&buf, fill, n - n_first - n_last);
	add_text(&buf, text_behind(text, first_of(text, n - n_last).len));
	luaL_pushresult(&buf);
	return 1;
}

static int text_unhex(lua_State *L)
{
	luaL_Buffer buf;

	if (script_has_nil(L, 1))
		return 1;
	const struct bytes text = script_text_at(L, 1);

	luaL_buffinit(L, &buf);
	for (size_t i = 0; i < text.len; i += 2) {
		luaL_argcheck(L,
			      i + 1 < text.len && isxdigit(text.data[i]) &&
				      isxdigit(text.data[i + 1]),
			      1, "must be pairs of hex digits");
		const char pair[] = {(char)text.data[i], (char)text.data[i + 1],
				     '\0'};

		luaL_addchar(&buf, (char)strtol(pair, NULL, 16));
	}
	luaL_pushresult(&buf);
	return 1;
}

const luaL_Reg script_text_functions[] = {
	{"left", text_left},           {"right", text_right},
	{"find", text_find},           {"starts_with", text_starts_with},
	{"ends_with", text_ends_with}, {"split", text_split},
	{"replace", text_replace},     {"lpad", text_lpad},
	{"rpad", text_rpad},           {"mask", text_mask},
	{"unhex", text_unhex},         {NULL, NULL},
};
