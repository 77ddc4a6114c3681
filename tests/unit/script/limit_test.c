/* What a text does to last, to grow or to get out: each ends with an error that
 * names it, soon, and the next one runs as if nothing had been. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>

#include "proto/limits.h"
#include "script_fixture.h"
#include "tests/unit/unit.h"

/* Processor time of this thread: another one may have the machine. */
static double used_ms(void)
{
	struct timespec t;
	assert_int_equal(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t), 0);
	return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

/* A sanitizer makes all of it slower. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SLOWER 10
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SLOWER 10
#endif
#endif
#ifndef SLOWER
#define SLOWER 1
#endif

/* That clock leaps now and then, so the quickest of some tries counts. */
enum { STOP_MS = 50 * SLOWER, TRIES = 5 };

static void assert_stopped(struct fixture *f, const char *text,
			   const struct value *v, int code)
{
	double took;
	int n = 0;

	do {
		double begin = used_ms();
		int rc = fixture_body(f, text, v, VALUE_TEXT);

		took = used_ms() - begin;
		if (rc != code)
			fail_msg("%s: %d %s", text, rc, f->e.text);
	} while (took > STOP_MS && ++n < TRIES);
	if (took > STOP_MS)
		fail_msg("%s: %.1f ms", text, took);
	assert_ptr_equal(strstr(f->e.text, "resolve_mail: "), f->e.text);
	assert_int_equal(fixture_run(f, "lower('OK')", NULL, VALUE_TEXT), 0);
	assert_string_equal(f->text, "\"ok\"");
}

static void test_limit_loops_without_end(void **state)
{
	static const char *const texts[] = {
		"while true do end",
		"::again:: goto again",
		"for i = 1, 1e18 do end return ''",
		"repeat local x = {} until false",
		"local function f() return f() end return f()",
		"local t = {} while true do t[1] = lower('A') end",
	};

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		assert_stopped(*state, texts[i], NULL, ERR_LIMIT);
}

static void test_limit_memory(void **state)
{
	static const char *const texts[] = {
		"local s = 'x' while true do s = s .. s end",
		"local t = {} for i = 1, 1e9 do t[i] = {{}, {}, {}} end",
		"local t = {} for i = 1, 1e9 do t[i] = concat(i, v) end",
		"local s = v while true do s = concat(s, s, s, s, s) end",
		"local s = v for i = 1, 99 do s = s .. s local t = s .. i end",
		"local d = decimal('1e131000') while true do d = d + 1 end",
	};
	struct value v =
		value_of_text(VALUE_TEXT, "some text, 32 characters long...");

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		assert_stopped(*state, texts[i], &v, ERR_LIMIT);
}

static void test_limit_depth(void **state)
{
	char text[4096] = "return ";

	assert_stopped(*state,
		       "local function f(x) return 1 + f(x) end return f(1)",
		       NULL, ERR_LIMIT);
	memset(text + strlen(text), '(', 3000);
	assert_stopped(*state, text, NULL, ERR_INVALID);
	memset(text + 7, '{', 3000);
	assert_stopped(*state, text, NULL, ERR_INVALID);
}

/* v: 100,000 times a, and a b. */
static void test_limit_patterns(void **state)
{
	static const char *const texts[] = {
		"return re.match(v, '(a+)+$')",
		"return re.match(v, '^(a|aa)+$')",
		"return re.match(v, '(a*)*c|x$')",
		"return re.match(v, 'a*a*a*a*[cd]')",
		"return re.match(v, '[ab]*(?<=c)')",
		"return re.match(v, 'a(?R)?[cd]')",
		"return re.replace(v, 'a*[cd]|a', 'b')",
		"while true do local x = re.match(v, 'c') end",
		"while true do local x = lower(v) end",
		"while true do local x = len(v) end",
		"while true do local x = sub(v, 90000, 90001) end",
		"for i = 1, 1e9 do re.match('a', 'a{' .. i % 1000 .. ',}') end",
	};
	enum { LEN = 100000 };
	char *text = mem_zero(1, LEN + 2);
	struct value v;

	memset(text, 'a', LEN);
	text[LEN] = 'b';
	v = value_of_text(VALUE_TEXT, text);
	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		assert_stopped(*state, texts[i], &v, ERR_LIMIT);
	free(text);
}

/* Repeats the call in a longer and longer loop. The thread's clock can only
 * overstate what a call has used, so a busy machine cannot fail this test. */
static void assert_stopped_after_its_time(struct fixture *f, const char *call)
{
	enum { LEN = 400000, TURNS_MAX = 1000 };
	char *note = mem_zero(1, LEN + 1);
	char text[128];
	double took_ms = 0;
	int n = 0, rc = 0;

	memset(note, 'a', LEN);
	const struct value v = value_of_text(VALUE_TEXT, note);

	while (rc == 0 && n < TURNS_MAX) {
		n += 1 + n / 20;
		(void)snprintf(text, sizeof text,
			       "for i = 1, %d do local x = %s end return ''", n,
			       call);
		const double begin_ms = used_ms();

		rc = fixture_body(f, text, &v, VALUE_TEXT);
		took_ms = used_ms() - begin_ms;
	}
	assert_int_equal(rc, ERR_LIMIT);
	assert_non_null(strstr(f->e.text, "exceeded the CPU time limit"));
	assert_true(took_ms >= LIMIT_SCRIPT_CPU_MS);
	free(note);
}

static void test_limit_a_call_gets_all_of_its_cpu_time(void **state)
{
	assert_stopped_after_its_time(*state, "len(v)");
	assert_stopped_after_its_time(*state, "re.match(v, '^a*+[bc]')");
}

static void test_limit_results(void **state)
{
	assert_stopped(*state,
		       "local s = '0123456789' for i = 1, 16 do s = s .. s end "
		       "return s",
		       NULL, ERR_LIMIT);
}

/* Nothing that gets out, catches a limit, or stays for the next call. */
static void test_limit_there_is_no_way_out(void **state)
{
	static const char *const missing[] = {
		"io",     "os",      "debug",        "require",
		"load",   "dofile",  "loadfile",     "loadstring",
		"string", "table",   "coroutine",    "collectgarbage",
		"pcall",  "xpcall",  "setmetatable", "getmetatable",
		"rawset", "rawget",  "rawequal",     "next",
		"print",  "package", "_G",           "_VERSION",
		"warn",   "utf8",    "math.random",  "math.randomseed",
	};
	static const char *const failing[] = {
		"('x'):rep(1e9)",
		"('x').format('%p', {})",
		"('x'):gsub('x', 'y')",
		"math.__index.random()",
	};
	struct fixture *f = *state;

	for (size_t i = 0; i < sizeof missing / sizeof missing[0]; i++)
		assert_fails(f, missing[i], NULL, VALUE_TEXT, ERR_INVALID,
			     "unknown name");
	for (size_t i = 0; i < sizeof failing / sizeof failing[0]; i++)
		assert_true(fixture_run(f, failing[i], NULL, VALUE_TEXT) < 0);
	assert_stopped(f, "math.floor = nil return ''", NULL, ERR_DATA);
	assert_stopped(f, "re.match = lower return ''", NULL, ERR_DATA);
	assert_stopped(f, "local t = re t.x = 1 return ''", NULL, ERR_DATA);
	assert_stopped(f, "lower = upper return ''", NULL, ERR_DATA);
	assert_stopped(f, "function lower() end return ''", NULL, ERR_DATA);
	assert_stopped(f, "error({})", NULL, ERR_DATA);
	assert_stopped(f, "error(lower)", NULL, ERR_DATA);
	assert_stopped(f, "error('a\\27[31m\\nb')", NULL, ERR_DATA);
	assert_null(strchr(f->e.text, '\33'));
	assert_stopped(f, "\33Lua", NULL, ERR_INVALID);
}

static void test_limit_no_address_is_told(void **state)
{
	struct fixture *f = *state;

	assert_gives(f, "tostring({})", NULL, VALUE_TEXT, "\"table\"");
	assert_gives(f, "tostring(lower)", NULL, VALUE_TEXT, "\"function\"");
	assert_gives(f, "concat(re)", NULL, VALUE_TEXT, "\"table\"");
}

static const struct script_source littering = {
	.name = "x",
	.text = "local t = {} for i = 1, 400 do t[i] = concat(v, i) "
		"end return t[400]",
	.parameters = "v",
	.is_body = true};

/* Garbage of many calls is no call's fault. */
static void test_limit_counts_each_call_alone(void **state)
{
	struct fixture *f = *state;
	struct value v = value_of_text(VALUE_TEXT, "value"), out;
	struct script_call call = {
		.arguments = {{.value = &v}}, .n = 1, .type = VALUE_TEXT};

	assert_int_equal(script_compile(f->script, &littering, &call.function,
					NULL, &f->e),
			 0);
	for (int i = 0; i < 2000; i++)
		if (script_run(f->script, &call, &out, &f->e))
			fail_msg("%d: %s", i, f->e.text);
}

static volatile sig_atomic_t n_stalls;

/* As when the host takes the processor from a virtual machine: the thread is
 * charged for that time. */
static void stall(int signal)
{
	const double until_ms = used_ms() + 2 * LIMIT_SCRIPT_CPU_MS;

	while (used_ms() < until_ms)
		;
	n_stalls++;
}

static void test_limit_a_leap_of_the_clock_is_no_calls_fault(void **state)
{
	enum { STALLS = 5 };
	const struct itimerval soon = {.it_value.tv_usec = 2000};
	struct fixture *f = *state;
	struct value v = value_of_text(VALUE_TEXT, "value"), out;
	struct script_call call = {
		.arguments = {{.value = &v}}, .n = 1, .type = VALUE_TEXT};

	assert_int_equal(script_compile(f->script, &littering, &call.function,
					NULL, &f->e),
			 0);
	assert_int_equal(sigaction(SIGALRM,
				   &(struct sigaction){.sa_handler = stall},
				   NULL),
			 0);

	for (int i = 0; i < STALLS; i++) {
		assert_int_equal(setitimer(ITIMER_REAL, &soon, NULL), 0);
		while (n_stalls == i)
			if (script_run(f->script, &call, &out, &f->e))
				fail_msg("%s", f->e.text);
	}
}

/* The only failure that is counted then. */
static void assert_counted(struct fixture *f, const char *text,
			   enum script_failure why)
{
	int64_t before[SCRIPT__FAILURES];

	for (int i = 0; i < SCRIPT__FAILURES; i++)
		before[i] = metric_get(f->meters.failed[i]);
	assert_true(fixture_body(f, text, NULL, VALUE_TEXT) < 0);
	for (int i = 0; i < SCRIPT__FAILURES; i++)
		assert_int_equal(metric_get(f->meters.failed[i]) - before[i],
				 i == (int)why);
}

static void test_limit_failures_are_counted(void **state)
{
	static const char *const large[] = {
		"local s = 'x' while true do s = s .. s end",
		"while true do local d = decimal('1e100000') end",
	};
	struct fixture *f = *state;

	assert_counted(f, "error('x')", SCRIPT_ERROR);
	assert_counted(f, "while true do end", SCRIPT_BUDGET);
	for (size_t i = 0; i < sizeof large / sizeof large[0]; i++)
		assert_counted(f, large[i], SCRIPT_MEMORY);
}

static void test_limit_a_value_that_is_not_told_is_no_failure(void **state)
{
	struct fixture *f = *state;
	const struct value absent = {.state = VALUE_ABSENT};
	const char *name = "x";
	struct script_row row = {script_names(f->script, &name, 1, &f->e),
				 &absent};
	struct script_call call = {.arguments = {{.row = &row}}, .n = 1};
	const struct script_source source = {
		.name = "x", .text = "row.x > 1", .parameters = "row"};
	struct value out;

	assert_int_equal(
		script_compile(f->script, &source, &call.function, NULL, &f->e),
		0);
	assert_int_equal(script_run(f->script, &call, &out, &f->e),
			 ERR_NOTFOUND);
	assert_int_equal(metric_get(f->meters.failed[SCRIPT_ERROR]), 0);
}

static void test_limit_some_calls_are_timed(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < 2 * SCRIPT_TIMED; i++)
		assert_int_equal(fixture_run(f, "'x'", NULL, VALUE_TEXT), 0);
	assert_int_equal(atomic_load(&f->meters.took_us->n), 2);
}

/* ERR_DATA would mean, in a condition, that the row is not to go. */
static void test_limit_a_match_without_memory_is_a_limit(void **state)
{
	static char text[20001];
	struct fixture *f = *state;

	memset(text, 'x', sizeof text - 1);
	struct value v = value_of_text(VALUE_TEXT, text);

	assert_fails(f, "re.replace(v, '(x|y)+$', '')", &v, VALUE_TEXT,
		     ERR_LIMIT, "exceeded the memory limit");
	assert_int_equal(metric_get(f->meters.failed[SCRIPT_MEMORY]), 1);
}

static void test_limit_patterns_and_lua_leave_each_other_room(void **state)
{
	static const char *const texts[] = {
		"return re.match(v, '^(?:x|-)+$')",
		"local a, b, c = v .. 'a', v .. 'b', v .. 'c' return 'x'",
	};
	static char text[150001];
	struct fixture *f = *state;
	struct script_call calls[2];
	struct value out;

	memset(text, 'x', sizeof text - 1);
	struct value v = value_of_text(VALUE_TEXT, text);
	struct value code =
		value_of_text(VALUE_TEXT, text + sizeof text - 2001);
	for (size_t i = 0; i < 2; i++) {
		const struct script_source source = {.name = "x",
						     .text = texts[i],
						     .parameters = "v",
						     .is_body = true};
		calls[i] = (struct script_call){
			.arguments = {{.value = i ? &v : &code}},
			.n = 1,
			.type = VALUE_TEXT};
		assert_int_equal(script_compile(f->script, &source,
						&calls[i].function, NULL,
						&f->e),
				 0);
	}

	for (int i = 0; i < 20; i++)
		if (script_run(f->script, &calls[i % 2], &out, &f->e))
			fail_msg("%d: %s", i, f->e.text);
}

static void test_limit_a_long_text_is_told_by_its_size(void **state)
{
	static char text[LIMIT_SCRIPT_TEXT_BYTES + 2];

	memset(text, '1', sizeof text - 1);
	assert_fails((struct fixture *)*state, text, NULL, VALUE_TEXT,
		     ERR_LIMIT, "has 16385 bytes; the limit is 16384");
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)
	const struct CMUnitTest tests[] = {
		TEST(test_limit_loops_without_end),
		TEST(test_limit_memory),
		TEST(test_limit_depth),
		TEST(test_limit_a_long_text_is_told_by_its_size),
		TEST(test_limit_patterns),
		TEST(test_limit_a_call_gets_all_of_its_cpu_time),
		TEST(test_limit_results),
		TEST(test_limit_there_is_no_way_out),
		TEST(test_limit_no_address_is_told),
		TEST(test_limit_counts_each_call_alone),
		TEST(test_limit_a_leap_of_the_clock_is_no_calls_fault),
		TEST(test_limit_failures_are_counted),
		TEST(test_limit_a_value_that_is_not_told_is_no_failure),
		TEST(test_limit_some_calls_are_timed),
		TEST(test_limit_a_match_without_memory_is_a_limit),
		TEST(test_limit_patterns_and_lua_leave_each_other_room),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
