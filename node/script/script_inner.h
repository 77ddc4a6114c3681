/* The inside of struct script, shared by the files of this room.
 *
 * Lua leaves a function by longjmp when something fails. So whatever may fail
 * runs below script_protect, and owns nothing there but what stands in the
 * state or is known to Lua's collector. */
#ifndef NODE_SCRIPT_INNER_H
#define NODE_SCRIPT_INNER_H

#define PCRE2_CODE_UNIT_WIDTH 8

#include <lauxlib.h>
#include <lua.h>
#include <pcre2.h>

#include "base/arena.h"
#include "node/script/script.h"

struct script_function {
	char *name;
	int ref; /* in Lua's registry */
	bool has_lines;
};

struct script {
	lua_State *lua;
	struct script_function *functions;
	int n_functions;
	/* Memory: what is taken, and what may be. */
	size_t used_bytes, retained_bytes, max_bytes;
	size_t churn_bytes; /* taken in this call, given back or not */
	unsigned n_refused; /* requests in this call */
	/* The call that runs. */
	unsigned instructions, matched;
	size_t match_at; /* where a pattern stood in its text at its last step
			  */
	size_t work;     /* bytes that were touched since the clock was read */
	int64_t looked_us; /* processor time of this thread, then; 0: not yet */
	int64_t spent_us;  /* of that, what counts */
	bool is_over;      /* it broke a limit */
	bool is_full;      /* that of memory, and not of Lua's */
	bool is_untold;    /* it asked for a value that nobody told */
	const struct script_meters *meters; /* or NULL */
	unsigned n_calls;
	const struct connector_secrets *secrets; /* or NULL */
	bool lacks_secret;                       /* the text at hand */
	/* What the last result lends from. */
	struct value_buf scratch, result;
	struct arena arena;
	struct script_patterns {
		pcre2_general_context *memory;
		pcre2_compile_context *compile;
		pcre2_match_context *match;
		pcre2_match_data *data;
		pcre2_code *all; /* any text, as a whole */
		unsigned n;      /* kept */
		bool has_grown;  /* data may hold many frames */
	} patterns;
};

/* -- script.c -------------------------------------------------------------- */
struct script *script_of(lua_State *L);
/* The allocator of Lua and of the patterns. NULL: over a limit. */
void *script_alloc(void *ctx, void *old, size_t old_len, size_t len);
/* Call run(L) with ctx as a light userdata on its stack. What it leaves there
 * is gone afterwards. The error has Lua's text, without a name in front. */
int script_protect(struct script *s, lua_CFunction run, void *ctx,
		   struct err *e);
/* Count what a function in C does: bytes touched. Fails beyond the limit of
 * processor time. */
void script_charge(lua_State *L, size_t bytes);
/* Count what a function in C does as if Lua did it. Fails beyond the limit. */
void script_count(lua_State *L, unsigned instructions);
/* Is the limit of processor time behind us? Looks at the clock now and then. */
bool script_is_late(struct script *s);
/* Ends the call with ERR_LIMIT. */
_Noreturn void script_over(lua_State *L, const char *what);
/* Ends it with ERR_DATA, without a line. As lua_pushfstring. */
_Noreturn void script_fail(lua_State *L, const char *fmt, ...);
/* What is taken from here on stays for all calls. */
void script_may_retain(struct script *s);

/* -- script_library.c: what a text may use --------------------------------- */
void script_library_open(lua_State *L);
/* The environment of a text: it can be read and not be changed. */
void script_library_push(lua_State *L);
/* Does the library have the name, in its table `in` if that is not empty? */
bool script_library_has(lua_State *L, struct bytes in, struct bytes name);
/* Is one of the first n arguments nil? Then so is the result, on the stack. */
bool script_has_nil(lua_State *L, int n);
/* Of an argument that is a text, a number or a json; any other fails. It lives
 * as long as the function that asks, and the stack stays as it is. */
struct bytes script_text_at(lua_State *L, int at);
/* The same of one that has to be a text. */
struct bytes script_string_at(lua_State *L, int at);
void script_text_push(lua_State *L, struct bytes text);
/* Its characters; where the n-th begins, from 1, or its end. */
lua_Integer script_text_count(struct bytes text);
size_t script_text_offset(struct bytes text, lua_Integer n);

/* -- script_text.c, script_hash.c ------------------------------------------ */
extern const luaL_Reg script_text_functions[], script_hash_functions[];
#define SCRIPT_HMAC_RULE                            \
	"the key of hmac must be 'secret://NAME', " \
	"and hmac is only allowed in a field expression of a one-way sync"
void script_hash_open(lua_State *L);
/* A text names this secret. Fails where it cannot be read. */
void script_hash_learn(lua_State *L, struct bytes reference);

/* -- script_date.c, script_json.c: each leaves its table on the stack ------ */
void script_date_open(lua_State *L);
void script_json_open(lua_State *L);
/* Of the value at that place. False: it is no json. */
bool script_json_at(lua_State *L, int at, struct bytes *text);

/* -- script_decimal.c ------------------------------------------------------ */
void script_decimal_open(lua_State *L);
void script_decimal_push(lua_State *L, struct bytes text);
/* Of the value at that place: a decimal or a number. False: it is neither. */
bool script_decimal_at(lua_State *L, int at, struct bytes *text);
int script_decimal_of(lua_State *L); /* decimal(x) */

/* -- script_value.c -------------------------------------------------------- */
void script_value_open(lua_State *L);
void script_value_push(lua_State *L, const struct value *v);
void script_argument_push(lua_State *L, const struct script_argument *a);
/* The result on top of the stack as a value of that type, which lends from the
 * state. */
void script_value_take(lua_State *L, const struct script_call *call,
		       struct value *out);

/* -- script_pattern.c ------------------------------------------------------ */
void script_pattern_init(struct script *s);
/* Between two calls: PCRE2 keeps the frames of its deepest match, and they
 * would count against the next call. */
void script_pattern_shrink(struct script *s);
void script_pattern_clear(struct script *s);
void script_pattern_open(lua_State *L); /* leaves the table re on the stack */
/* Pushes the text in lower or upper case. */
void script_pattern_case(lua_State *L, struct bytes text, bool is_upper);
bool script_is_utf8(struct script *s, struct bytes text);
/* Is it a pattern? Fails if not. */
void script_pattern_check(lua_State *L, int at);

/* -- script_scan.c --------------------------------------------------------- */
/* Walks a text that is good Lua and fails at the first name that is neither a
 * parameter nor declared nor in the library. The place is where it stopped. */
struct script_scan {
	const char *text, *parameters;
	const char *at; /* where something is wrong */
};
void script_scan(lua_State *L, struct script_scan *scan);

/* As script_asks, for a row in another variable, which the text may also use as
 * a whole. */
void script_asks_of(const char *text, const char *variable, script_field each,
		    void *ctx);

#endif
