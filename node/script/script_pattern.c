/* Regular expressions, and the case of letters, by PCRE2. A pattern counts its
 * steps: each item of a pattern that is tried tells us, so that a text which
 * makes it go astray ends like any other one that takes too much. */
#include "base/check.h"
#include "node/script/script_inner.h"
#include "proto/limits.h"

enum {
	GROUPS_MAX = 31,
	/* What one step is taken for, in bytes touched. */
	STEP_WORK = 64,
};

#define NAME "pattern"

/* Compiled patterns by their text, in the registry. */
static const char cache_key;

/* -- memory ---------------------------------------------------------------- */

/* More than PCRE2 begins a match with. */
enum { FRAMES_BYTES = 32 << 10 };

/* PCRE2 does not say how long what it gives back was. */
struct block {
	size_t len;
	_Alignas(16) uint8_t data[];
};

static void *take_memory(size_t len, void *ctx)
{
	struct script *s = ctx;
	/* Lua collects only when its own wish is refused. */
	if (s->lua && s->used_bytes + sizeof(struct block) + len > s->max_bytes)
		lua_gc(s->lua, LUA_GCCOLLECT);
	struct block *b = script_alloc(s, NULL, 0, sizeof *b + len);
	if (!b)
		return NULL;
	s->patterns.has_grown |= len > FRAMES_BYTES;
	b->len = sizeof *b + len;
	return b->data;
}

static void give_memory(void *data, void *ctx)
{
	if (!data)
		return;
	struct block *b = (struct block *)((uint8_t *)data - sizeof *b);
	script_alloc(ctx, b, b->len, 0);
}

/* -- limits ---------------------------------------------------------------- */

/* One item, as a*, may run through all of the text. */
static int on_item(pcre2_callout_block *block, void *ctx)
{
	struct script *s = ctx;
	size_t at = block->current_position;
	s->work += STEP_WORK + (at > s->match_at ? at - s->match_at : 0);
	s->match_at = at;
	if (++s->matched > LIMIT_SCRIPT_STEPS)
		return PCRE2_ERROR_MATCHLIMIT;
	return script_is_late(s) ? PCRE2_ERROR_CALLOUT : 0;
}

void script_pattern_init(struct script *s)
{
	struct script_patterns *p = &s->patterns;
	int error;
	PCRE2_SIZE at;
	p->memory = pcre2_general_context_create(take_memory, give_memory, s);
	CHECK(p->memory);
	p->compile = pcre2_compile_context_create(p->memory);
	p->match = pcre2_match_context_create(p->memory);
	p->data = pcre2_match_data_create(GROUPS_MAX + 1, p->memory);
	CHECK(p->compile && p->match && p->data);
	pcre2_set_max_pattern_length(p->compile, LIMIT_SCRIPT_PATTERN_BYTES);
	pcre2_set_match_limit(p->match, LIMIT_SCRIPT_STEPS);
	pcre2_set_depth_limit(p->match, LIMIT_SCRIPT_STEPS);
	pcre2_set_heap_limit(p->match, LIMIT_SCRIPT_BYTES >> 10);
	pcre2_set_callout(p->match, on_item, s);
	p->all = pcre2_compile((PCRE2_SPTR) "(?s).+", PCRE2_ZERO_TERMINATED,
			       PCRE2_UTF, &error, &at, p->compile);
	CHECK(p->all);
}

void script_pattern_shrink(struct script *s)
{
	struct script_patterns *p = &s->patterns;
	if (!p->has_grown)
		return;
	p->has_grown = false;
	pcre2_match_data_free(p->data);
	p->data = pcre2_match_data_create(GROUPS_MAX + 1, p->memory);
	CHECK(p->data); /* it has the room of the old one */
}

void script_pattern_clear(struct script *s)
{
	struct script_patterns *p = &s->patterns;
	pcre2_code_free(p->all);
	pcre2_match_data_free(p->data);
	pcre2_match_context_free(p->match);
	pcre2_compile_context_free(p->compile);
	pcre2_general_context_free(p->memory);
}

_Noreturn static void fail_pattern(lua_State *L, const char *what, int rc)
{
	char text[160];
	if (rc == PCRE2_ERROR_MATCHLIMIT || rc == PCRE2_ERROR_DEPTHLIMIT)
		script_over(L, "the pattern exceeded the step limit");
	if (rc == PCRE2_ERROR_CALLOUT)
		script_over(L, "the pattern exceeded the CPU time limit");
	if (rc == PCRE2_ERROR_HEAPLIMIT || rc == PCRE2_ERROR_NOMEMORY ||
	    rc == PCRE2_ERROR_HEAP_FAILED) {
		script_of(L)->is_full = true;
		script_over(L, "the pattern exceeded the memory limit");
	}
	pcre2_get_error_message(rc, (PCRE2_UCHAR *)text, sizeof text);
	script_fail(L, "%s: %s", what, text);
}

/* -- patterns -------------------------------------------------------------- */

static int pattern_gc(lua_State *L)
{
	pcre2_code **code = luaL_checkudata(L, 1, NAME);
	pcre2_code_free(*code);
	*code = NULL;
	return 0;
}

static pcre2_code *compile_pattern(lua_State *L, int at)
{
	struct script *s = script_of(L);
	size_t len;
	const char *text = luaL_checklstring(L, at, &len);
	int error;
	PCRE2_SIZE where;
	/* First what frees it, then what is to be freed. */
	pcre2_code **code = lua_newuserdatauv(L, sizeof(pcre2_code *), 0);
	*code = NULL;
	luaL_setmetatable(L, NAME);
	*code = pcre2_compile((PCRE2_SPTR)text, len,
			      PCRE2_UTF | PCRE2_AUTO_CALLOUT |
				      PCRE2_NEVER_BACKSLASH_C,
			      &error, &where, s->patterns.compile);
	if (!*code)
		fail_pattern(L, text, error);
	uint32_t groups = 0;
	pcre2_pattern_info(*code, PCRE2_INFO_CAPTURECOUNT, &groups);
	if (groups > GROUPS_MAX)
		script_fail(L, "a pattern has more than %d groups", GROUPS_MAX);
	return *code;
}

/* Patterns that texts make up while they run must not pile up. */
static void push_cache(lua_State *L)
{
	struct script *s = script_of(L);
	if (s->patterns.n >= LIMIT_SCRIPT_PATTERNS) {
		s->patterns.n = 0;
		lua_newtable(L);
		lua_rawsetp(L, LUA_REGISTRYINDEX, &cache_key);
	}
	lua_rawgetp(L, LUA_REGISTRYINDEX, &cache_key);
}

/* Leaves the pattern on the stack, so that it lives while it is used. */
static pcre2_code *pattern_at(lua_State *L, int at)
{
	luaL_checktype(L, at, LUA_TSTRING);
	push_cache(L);
	lua_pushvalue(L, at);
	if (lua_rawget(L, -2) != LUA_TNIL)
		return *(pcre2_code **)lua_touserdata(L, -1);
	lua_pop(L, 1);
	pcre2_code *code = compile_pattern(L, at);
	lua_pushvalue(L, at);
	lua_pushvalue(L, -2);
	lua_rawset(L, -4);
	script_of(L)->patterns.n++;
	return code;
}

void script_pattern_check(lua_State *L, int at)
{
	compile_pattern(L, at);
	lua_pop(L, 1);
}

/* -- re.match, re.replace -------------------------------------------------- */

/* What matched, then what each group did; nil: it does not, or the text is. */
static int re_match(lua_State *L)
{
	struct script *s = script_of(L);
	lua_settop(L, 2);
	pcre2_code *code = pattern_at(L, 2);
	if (lua_isnil(L, 1)) {
		lua_pushnil(L);
		return 1;
	}
	struct bytes text = script_string_at(L, 1);
	int n = pcre2_match(code, text.data, text.len, 0, 0, s->patterns.data,
			    s->patterns.match);
	if (n == PCRE2_ERROR_NOMATCH) {
		lua_pushnil(L);
		return 1;
	}
	if (n < 0)
		fail_pattern(L, "re.match", n);
	const PCRE2_SIZE *at = pcre2_get_ovector_pointer(s->patterns.data);
	luaL_checkstack(L, n, "too many groups");
	for (int i = 0; i < n; i++) {
		if (at[2 * i] == PCRE2_UNSET || at[2 * i] > at[2 * i + 1])
			lua_pushnil(L);
		else
			lua_pushlstring(L, (const char *)text.data + at[2 * i],
					at[2 * i + 1] - at[2 * i]);
	}
	return n;
}

struct replace {
	const pcre2_code *code;
	struct bytes text, by;
	uint32_t options;
};

static void push_replaced(lua_State *L, const struct replace *r)
{
	struct script *s = script_of(L);
	size_t room = r->text.len + r->text.len / 2 + 64;
	for (;;) {
		PCRE2_SIZE len = room;
		PCRE2_UCHAR *out = lua_newuserdatauv(L, room, 0);
		int n = pcre2_substitute(
			r->code, r->text.data, r->text.len, 0,
			r->options | PCRE2_SUBSTITUTE_EXTENDED |
				PCRE2_SUBSTITUTE_UNSET_EMPTY |
				PCRE2_SUBSTITUTE_OVERFLOW_LENGTH,
			s->patterns.data, s->patterns.match, r->by.data,
			r->by.len, out, &len);
		if (n >= 0) {
			lua_pushlstring(L, (const char *)out, len);
			return;
		}
		/* It says how much it needs, if it is that. A match without
		 * memory has the same code, and no length. */
		if (n != PCRE2_ERROR_NOMEMORY || len == PCRE2_UNSET ||
		    len <= room)
			fail_pattern(L, "re.replace", n);
		room = len;
		lua_pop(L, 1);
	}
}

static int re_replace(lua_State *L)
{
	struct replace r = {.options = PCRE2_SUBSTITUTE_GLOBAL};
	lua_settop(L, 3);
	r.code = pattern_at(L, 2);
	if (lua_isnil(L, 1)) {
		lua_pushnil(L);
		return 1;
	}
	r.text = script_string_at(L, 1);
	r.by = script_string_at(L, 3);
	push_replaced(L, &r);
	return 1;
}

void script_pattern_open(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{"match", re_match}, {"replace", re_replace}, {NULL, NULL}};
	lua_newtable(L);
	lua_rawsetp(L, LUA_REGISTRYINDEX, &cache_key);
	luaL_newmetatable(L, NAME);
	lua_pushcfunction(L, pattern_gc);
	lua_setfield(L, -2, "__gc");
	lua_pop(L, 1);
	luaL_newlib(L, functions);
}

/* -- letters --------------------------------------------------------------- */

void script_pattern_case(lua_State *L, struct bytes text, bool is_upper)
{
	struct replace r = {
		.code = script_of(L)->patterns.all,
		.text = text,
		.by = bytes_of_text(is_upper ? "\\U$0" : "\\L$0"),
	};
	push_replaced(L, &r);
}

bool script_is_utf8(struct script *s, struct bytes text)
{
	int n = pcre2_match(s->patterns.all, text.data, text.len, 0, 0,
			    s->patterns.data, s->patterns.match);
	return n >= 0 || n == PCRE2_ERROR_NOMATCH;
}
