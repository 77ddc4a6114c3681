/* synodctl replicate: what the plan says about the target's schema. */
#include <string.h>

#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/table_copy.h"
#include "node/ctl/replicate/target_schema.h"
#include "node/ctl/replicate/translated.h"

enum { OBSTACLES_SHOWN = 20 };

static bool has_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* "2 functions, 1 trigger" for the steps from this phase on; or "". */
static const char *count_code(const struct target_schema *s,
			      enum ddl_phase first)
{
	static const char *const nouns[] = {
		"extension", "function",      "procedure", "package", "trigger",
		"rule",      "event trigger", "event",     "policy"};
	size_t counts[N_OF(nouns)] = {0};
	const char *text = "", *previous = "";

	for (size_t i = 0; i < s->steps.n; i++) {
		const struct ddl_step *step = &s->steps.list[i];
		size_t noun = 0;

		while (noun < N_OF(nouns) &&
		       !has_prefix(step->object, nouns[noun]))
			noun++;
		const bool is_mirrored = first == PHASE_AT_CUTOVER &&
					 has_prefix(step->object, "trigger") &&
					 target_schema_mirrors_code(s->r);

		if (noun < N_OF(nouns) && step->sql && !step->error &&
		    !is_mirrored && step->phase >= first &&
		    !strstr(step->object, "_RETURN") &&
		    strcmp(step->object, previous) != 0)
			counts[noun]++;
		previous = step->object;
	}
	for (size_t i = 0; i < N_OF(nouns); i++)
		if (counts[i])
			text = REPLICATE_TEXT(
				s->r, "%s%s%zu %s%s", text, text[0] ? ", " : "",
				counts[i],
				counts[i] > 1 && strcmp(nouns[i], "policy") == 0
					? "policie"
					: nouns[i],
				phrase_s(counts[i]));
	return text;
}

static void show_method(const struct target_schema *s)
{
	struct replicate *r = s->r;
	const char *code = count_code(s, PHASE_BEFORE_LOAD);
	const char *late = count_code(s, PHASE_AT_CUTOVER);

	if (s->why_translated)
		replicate_say(
			r,
			"warning: the source's own DDL cannot be used, "
			"so its functions, triggers and policies are not copied: %s",
			s->why_translated);
	if (!s->method)
		return;
	replicate_say(r, "  schema      from %s", s->method);
	if (code[0])
		replicate_say(r,
			      "  code        installs the source's code (%s), "
			      "which runs with the privileges of the target; "
			      "--no-code leaves it out",
			      code);
	if (code[0] && target_schema_mirrors_code(r))
		replicate_say(
			r,
			"  streaming   functions, triggers and policies follow the source; "
			"the triggers skip replicated rows");
	if (late[0])
		replicate_say(
			r,
			r->c->options.is_two_way
				? "  not copied  %s, which would act twice on replicated rows"
				: "  at cutover  %s, which would act twice on replicated rows",
			late);
	if (r->redefined.n)
		replicate_say(
			r,
			"  warning     the target lacks the definer of %s, "
			"so the target URL's user becomes the definer",
			replicate_list(r, r->redefined));
}

static bool has_failed_table(const struct target_schema *s, const char *table)
{
	for (size_t i = 0; table[0] && i < s->steps.n; i++)
		if (s->steps.list[i].kind == OBJECT_TABLE &&
		    s->steps.list[i].error &&
		    strcmp(s->steps.list[i].table, table) == 0)
			return true;
	return false;
}

/* Objects that fail for the same reason share a line. */
static void show_obstacles(const struct target_schema *s, size_t max)
{
	struct replicate *r = s->r;
	const struct ddl_step *steps = s->steps.list;
	struct name_list reasons = {0};

	for (size_t i = 0; i < s->steps.n; i++) {
		struct name_list objects = {0};

		if (!steps[i].error || name_list_has(reasons, steps[i].error) ||
		    has_failed_table(s, steps[i].table))
			continue;
		name_list_add(&reasons, steps[i].error, &r->arena);
		for (size_t j = i; reasons.n <= max && j < s->steps.n; j++)
			if (steps[j].error &&
			    strcmp(steps[j].error, steps[i].error) == 0)
				name_list_add(&objects, steps[j].object,
					      &r->arena);
		if (objects.n)
			replicate_say(r, "  not copied  %s: %s",
				      replicate_list(r, objects),
				      steps[i].error);
	}
	if (reasons.n > max)
		replicate_say(r,
			      "  not copied  objects for %zu more reasons; "
			      "--verbose shows everything",
			      reasons.n - max);
}

/* MariaDB and MySQL hide objects from an account that lacks a privilege. */
static void show_hidden(struct replicate *r)
{
	const struct replicate_side *source = &r->sides[REPLICATE_SOURCE];
	const struct schema_query query = {.wants_others = true,
					   .wants_everything = true};
	struct schema_model m = {.arena = &r->arena};

	if (source->writer.dialect != NATIVE_MARIADB ||
	    source->url.kind->alter.read(&source->target, &query, &m,
					 &(struct err){0}))
		return;
	for (size_t i = 0; i < m.n; i++)
		if (m.objects[i].other_class == OTHER_HIDDEN)
			replicate_say(r, "  not copied  %s: %s",
				      m.objects[i].definition,
				      m.objects[i].options);
}

int target_schema_show(struct target_schema *s)
{
	struct replicate *r = s->r;
	struct name_list extras = {0};
	const int rc = table_copy_list_extras(r, &extras);

	show_method(s);
	show_hidden(r);
	if (!s->method)
		translated_show_choices(r);
	if (extras.n)
		replicate_say(r, "  %s  %s",
			      r->c->options.is_two_way ? "not copied"
						       : "at cutover",
			      replicate_list(r, extras));
	target_schema_show_orphans(r, "  warning     ");
	show_obstacles(s,
		       r->c->options.is_verbose ? SIZE_MAX : OBSTACLES_SHOWN);
	return rc;
}

int target_schema_check_tables(const struct target_schema *s, bool is_rehearsal)
{
	struct replicate *r = s->r;
	struct name_list failed = {0};

	for (size_t i = 0; i < s->steps.n; i++) {
		const struct ddl_step *step = &s->steps.list[i];

		if (step->kind != OBJECT_TABLE || !step->error)
			continue;
		/* A table may have failed for lack of a type or an extension.
		 */
		if (failed.n == 0)
			show_obstacles(s, SIZE_MAX);
		replicate_say(r, "warning: cannot create %s: %s", step->object,
			      step->error);
		name_list_add(&failed, step->table, &r->arena);
	}
	if (failed.n == 0)
		return 0;
	return ctl_error(
		r->c, ERR_REFUSED,
		"choose other types with --cast, create these tables yourself, "
		"or exclude them with --tables '!NAME'; then run the command again",
		"the target cannot create %s%s", replicate_list(r, failed),
		is_rehearsal && r->phase == REPLICATE_PLANNING
			? "; nothing was changed"
			: "");
}
