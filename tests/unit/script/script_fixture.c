#include "script_fixture.h"

#include <stdlib.h>

#include "tests/unit/values.h"

int fixture_open(void **state)
{
	static const char *const why[] = {"why=\"error\"", "why=\"budget\"",
					  "why=\"memory\""};
	struct fixture *f = mem_zero(1, sizeof *f);
	f->script = script_new();
	metrics_init(&f->metrics);
	f->meters.took_us =
		metrics_histogram(&f->metrics, "synod_took", "", NULL)
			->histogram;
	for (int i = 0; i < SCRIPT__FAILURES; i++)
		f->meters.failed[i] = metrics_counter(
			&f->metrics, "synod_failed", "", why[i]);
	script_meter(f->script, &f->meters);
	*state = f;
	return 0;
}

int fixture_close(void **state)
{
	struct fixture *f = *state;
	script_free(f->script);
	metrics_clear(&f->metrics);
	free(f);
	return 0;
}

static int run(struct fixture *f, const struct script_source *source,
	       const struct value *v, enum value_type type)
{
	struct script_call call = {.arguments = {{.value = v}},
				   .n = 1,
				   .type = type,
				   .may_odd = f->may_odd};
	struct value out;
	f->e = (struct err){0};
	f->text[0] = '\0';
	int rc = script_compile(f->script, source, &call.function, &f->place,
				&f->e);
	if (rc == 0)
		rc = script_run(f->script, &call, &out, &f->e);
	if (rc == 0)
		value_print(&out, f->text, sizeof f->text);
	return rc;
}

int fixture_run(struct fixture *f, const char *text, const struct value *v,
		enum value_type type)
{
	struct script_source source = {
		.name = "to_shop of mail", .text = text, .parameters = "v"};
	return run(f, &source, v, type);
}

int fixture_body(struct fixture *f, const char *text, const struct value *v,
		 enum value_type type)
{
	struct script_source source = {.name = "resolve_mail",
				       .text = text,
				       .parameters = "v",
				       .is_body = true};
	return run(f, &source, v, type);
}

struct value value_of_text(enum value_type type, const char *text)
{
	return (struct value){
		.state = VALUE_SET, .type = type, .bytes = bytes_of(text)};
}

struct value value_of_i64(enum value_type type, int64_t i64)
{
	return (struct value){.state = VALUE_SET, .type = type, .i64 = i64};
}
