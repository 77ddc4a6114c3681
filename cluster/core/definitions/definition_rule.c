/* Rules of conflicts: can this rule decide about this field, and does all that
 * it names exist? */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "proto/lookup.h"
#include "proto/value.h"

#define TYPE(name) (UINT32_C(1) << VALUE_##name)

enum { IS_RULE_N = SYNOD__DEFINITION__POLICY__RULE__SCRIPT + 1 };

static const uint32_t numbers =
	TYPE(INT64) | TYPE(UINT64) | TYPE(DECIMAL) | TYPE(F32) | TYPE(F64);
static const uint32_t times =
	TYPE(DATE) | TYPE(TIME) | TYPE(DATETIME) | TYPE(TIMESTAMP);
static const uint32_t texts =
	TYPE(TEXT) | TYPE(JSON) | TYPE(BYTES) | TYPE(NATIVE);

/* -- types ----------------------------------------------------------------- */
static bool is_of_types(const Synod__Definition__Field *f, uint32_t types)
{
	return f->type < VALUE__N && (types >> f->type & 1);
}

/* "text[]" of PostgreSQL, "set('a','b')" of MariaDB. Another native type may
 * have commas that part no elements. */
static bool is_list(const Synod__Definition__Field *f)
{
	size_t len = strlen(f->native);

	if (f->type != VALUE_NATIVE)
		return is_of_types(f, TYPE(JSON) | TYPE(TEXT));
	return strncmp(f->native, "set(", 4) == 0 ||
	       strcmp(f->native, MERGE_TAGGED) == 0 ||
	       (len > 2 && strcmp(f->native + len - 2, "[]") == 0);
}

static const char *type_refused(Synod__Definition__Policy__Rule rule,
				const Synod__Definition__Field *f)
{
	switch (rule) {
	case SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS:
		return is_of_types(f, numbers)
			       ? NULL
			       : "the rule requires a numeric field";
	case SYNOD__DEFINITION__POLICY__RULE__UNION:
		return is_list(f) ? NULL
				  : "the rule requires JSON, a list, a set or "
				    "comma-separated text";
	case SYNOD__DEFINITION__POLICY__RULE__MIN:
	case SYNOD__DEFINITION__POLICY__RULE__MAX:
		return is_of_types(f, numbers | times | TYPE(BOOL) | TYPE(TEXT))
			       ? NULL
			       : "the rule requires a sortable type: a number, "
				 "date, time or text";
	case SYNOD__DEFINITION__POLICY__RULE__LONGEST:
		return is_of_types(f, texts) ? NULL
					     : "the rule requires a text field";
	default:
		return NULL;
	}
}

/* -- the field that holds the time ----------------------------------------- */
static const char *time_refused(const Synod__Definition__Policy *p,
				const Synod__Definition__Table *t)
{
	const size_t by = lookup_rule_field(t, p->by);
	const Synod__Definition__Field *f =
		by == SIZE_MAX ? NULL : t->fields[by];

	if (p->rule != SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS &&
	    p->rule != SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS)
		return "the rule does not accept a 'by' field";
	if (!f)
		return "the 'by' field does not exist in the table";
	if (!is_of_types(f, numbers | TYPE(DATE) | TYPE(DATETIME) |
				    TYPE(TIMESTAMP)))
		return "the 'by' field must be a date, a timestamp or a number";
	return NULL;
}

const char *definition_rule_refused(const Synod__Definition__Policy *p,
				    const Synod__Definition__Table *t,
				    const Synod__Definition__Field *f)
{
	bool is_of_rows =
		p->rule == SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS ||
		p->rule == SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS ||
		p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER ||
		p->rule == SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	const char *why = NULL;

	if ((unsigned)p->rule >= IS_RULE_N)
		return "the rule does not exist";
	if (f && f->is_key)
		return "a key field cannot have a conflict, because a "
		       "different key identifies a different row";
	if (!f && !is_of_rows)
		return "the rule applies only to individual fields";
	if (f)
		why = type_refused(p->rule, f);
	return why || !p->by[0] ? why : time_refused(p, t);
}

/* -- all of a sync --------------------------------------------------------- */
struct check {
	const Synod__Definition__Definition *d;
	const Synod__Definition__Sync *sync;
	struct err *e;
};

static bool has_known_choices(const Synod__Definition__Policy *p)
{
	unsigned last = SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_QUEUE;

	return (unsigned)p->delete_vs_update <= last &&
	       (unsigned)p->key_vs_update <= last;
}

/* What can be said without a table. */
static const char *names_refused(const struct check *k,
				 const Synod__Definition__Policy *p)
{
	if ((unsigned)p->rule >= IS_RULE_N || !has_known_choices(p))
		return "unknown policy";
	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER &&
	    !lookup_takes_part(k->sync, p->prefer_id))
		return "the preferred connection is not part of the sync";
	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__SCRIPT &&
	    !lookup_script(k->d, p->script))
		return "the script does not exist";
	return NULL;
}

static int check_rule(const struct check *k, const Synod__Definition__Policy *p,
		      const Synod__Definition__Table *t,
		      const Synod__Definition__Field *f)
{
	const char *why = p ? names_refused(k, p) : NULL;

	if (p && !why)
		why = definition_rule_refused(p, t, f);
	if (!why)
		return 0;
	return err_set(
		k->e, ERR_INVALID,
		"sync %s, table %s%s%s: %s; correct `conflicts` in the sync",
		k->sync->name, t->name, f ? ", field " : "", f ? f->name : "",
		why);
}

static int check_table_rules(const struct check *k,
			     const Synod__Definition__Table *t)
{
	int rc =
		check_rule(k, t->policy ? t->policy : k->sync->policy, t, NULL);

	for (size_t i = 0; i < t->n_fields && !rc; i++) {
		const Synod__Definition__Field *f = t->fields[i];

		rc = check_rule(k, f->policy, t, f);
		if (!rc && f->authority_id &&
		    (!lookup_takes_part(k->sync, f->authority_id) || f->is_key))
			rc = err_set(k->e, ERR_INVALID,
				     "sync %s, table %s, field %s: the "
				     "authority is not a connection of the "
				     "sync, or the field is part of the key; "
				     "correct `conflicts` in the sync",
				     k->sync->name, t->name, f->name);
	}
	return rc;
}

int definition_check_rules(const Synod__Definition__Definition *d,
			   const Synod__Definition__Sync *s, struct err *e)
{
	const struct check k = {d, s, e};
	const char *why = s->policy ? names_refused(&k, s->policy) : NULL;
	int rc = why ? err_set(e, ERR_INVALID, "sync %s: %s", s->name, why) : 0;

	for (size_t i = 0; i < s->n_tables && !rc; i++)
		rc = check_table_rules(&k, s->tables[i]);
	return rc;
}
