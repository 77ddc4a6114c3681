/*
 * Determines the effect of a write whose record is found only later, after a
 * lost response or a failover.
 *
 * The row may not be delivered again for a long time, so the write-ahead record
 * includes a plan with all that a read-back needs from the row: a varint for
 * can_resume, then for each field varints for the digest of its name, its role
 * and the digest of the row's value.
 */
#include <ctype.h>

#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/inner.h"

/* -- before the write ------------------------------------------------------ */
enum field_role {
	ROLE_NONE,
	ROLE_SENT,
	ROLE_DEFERRED, /* An update sets it after the create. */
	ROLE_SKIPPED, /* It is not written; the other sides keep their value. */
	ROLE_UNSENT   /* It is not written; the API's value is captured. */
};

struct effect_plan {
	bool can_resume;
	enum field_role *roles; /* one per field, like the digests */
	uint64_t *digests;
};

/* Decides what the write does with a field. entry is NULL for a create. */
static enum field_role role_of(const struct mutation *o,
			       const struct id_map_entry *entry, size_t field)
{
	const struct resource *s = o->resource;
	const struct service_field *f = &s->table->fields[field];
	const struct value *v = &o->values[field];

	if (!value_is_told(v) ||
	    (entry && id_map_has_value(&s->entries, entry, field, v)))
		return ROLE_NONE;
	if (o->is_withheld && o->is_withheld[field])
		return entry ? ROLE_SKIPPED : ROLE_DEFERRED;
	if (mutation_writes(o, field) && (entry || !adapter_field_is_empty(v)))
		return !entry && f->is_transition ? ROLE_DEFERRED : ROLE_SENT;
	return (o->is_unmatched && o->is_unmatched[field]) || f->is_private ||
			       f->is_byline ||
			       (entry && f->writes == SERVICE_AT_CREATE)
		       ? ROLE_SKIPPED
		       : ROLE_UNSENT;
}

struct bytes adapter_effect_plan(struct adapter *c, const struct mutation *o,
				 const struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;
	struct value_buf buf = {0};

	value_buf_varint(&buf, mutation_can_resume(c, o));
	for (size_t i = 1; i < t->n_fields; i++) {
		const enum field_role role = role_of(o, entry, i);

		if (role == ROLE_NONE)
			continue;
		value_buf_varint(&buf, state_key_table(t->fields[i].name));
		value_buf_varint(&buf, role);
		value_buf_varint(&buf,
				 adapter_field_digest(&t->fields[i],
						      &o->values[i], &c->turn));
	}
	return value_buf_end(&buf, &c->turn);
}

/*
 * Decodes a plan. Fields are matched by name, because the table may have
 * changed since the plan was stored.
 */
static struct effect_plan
read_plan(struct adapter *c, const struct service_table *t, struct bytes from)
{
	struct value_reader in = value_reader(from);
	const struct effect_plan p = {
		.can_resume = value_read_varint(&in) != 0,
		.roles = arena_zero(&c->turn, t->n_fields,
				    sizeof(enum field_role)),
		.digests = arena_zero(&c->turn, t->n_fields, sizeof(uint64_t))};

	while (!in.is_bad && in.at < in.end) {
		const uint64_t name = value_read_varint(&in);
		const enum field_role role =
			(enum field_role)value_read_varint(&in);
		const uint64_t digest = value_read_varint(&in);

		for (size_t i = 1; i < t->n_fields; i++) {
			if (state_key_table(t->fields[i].name) != name)
				continue;
			p.roles[i] = role;
			p.digests[i] = digest;
		}
	}
	return p;
}

/*
 * Returns the loose digest of a value. Punctuation is ignored in a field that
 * describes a file, because APIs replace it in file names.
 */
static uint64_t loose_digest_of(struct adapter *c,
				const struct service_field *f,
				const struct value *v)
{
	if (!f->describes_file || v->state != VALUE_SET ||
	    v->type != VALUE_TEXT || v->bytes.len == 0)
		return adapter_field_loose_digest(f, v, &c->turn);
	uint8_t *text = arena_alloc(&c->turn, v->bytes.len);
	struct value plain = *v;
	size_t n = 0;

	for (size_t i = 0; i < v->bytes.len; i++)
		if (v->bytes.data[i] > 127 || isalnum(v->bytes.data[i]))
			text[n++] = v->bytes.data[i];
	plain.bytes = (struct bytes){text, n};
	return adapter_field_loose_digest(f, &plain, &c->turn);
}

uint64_t *adapter_effect_digests(struct adapter *c, const struct mutation *o,
				 const struct id_map_entry *entry,
				 bool has_plan)
{
	const struct resource *s = o->resource;
	uint64_t *loose_digests =
		arena_zero(&c->turn, s->table->n_fields, sizeof *loose_digests);

	for (size_t i = 1;
	     o->action != SERVICE_DELETE && i < s->table->n_fields; i++) {
		const struct service_field *f = &s->table->fields[i];
		const enum field_role role = role_of(o, entry, i);

		if (role == ROLE_SENT ||
		    (role == ROLE_DEFERRED && f->is_transition && !has_plan))
			loose_digests[i] = loose_digest_of(c, f, &o->values[i]);
	}
	return loose_digests;
}

/* -- after the write ------------------------------------------------------- */
bool adapter_effect_was_sent(struct adapter *c, const struct pending_write *d,
			     const struct service_record *r, size_t field)
{
	const uint64_t loose_digest = loose_digest_of(
		c, &d->resource->table->fields[field], &r->values[field]);

	for (size_t i = 0; i < d->n_loose_digests; i++)
		if (d->loose_digests[i] == loose_digest)
			return true;
	return false;
}

/* What a write did to a record that was found later. */
struct effect {
	const struct pending_write *pending;
	const struct service_record *record;
	struct effect_plan plan;
	uint64_t *digests; /* one per field; 0: the value is captured */
	size_t n_there;    /* values that were sent, and are in the record */
	bool is_pending;   /* An update has to finish the create. */
	bool is_contested; /* A user has set a field that it would write. */
};

static void report_field(struct adapter *c, const struct effect *x,
			 size_t field, const char *what)
{
	const struct resource *s = x->pending->resource;

	adapter_event(c, "value_bent", s, x->pending->key,
		      "field %s of record %.*s %s",
		      s->table->fields[field].name, (int)x->record->id.len,
		      (const char *)x->record->id.data, what);
}

/*
 * Classifies a field of a new record that does not have the row's value. A
 * value that the create may have left there must not reach the other sides.
 */
static void judge_created(struct adapter *c, struct effect *x, size_t field)
{
	const struct resource *s = x->pending->resource;
	const struct service_field *f = &s->table->fields[field];
	const enum field_role role = x->plan.roles[field];
	const enum adapter_default found =
		adapter_default_check(c, s, field, x->digests[field]);
	const bool is_guess = role == ROLE_DEFERRED && f->is_transition &&
			      found == ADAPTER_DEFAULT_UNKNOWN;

	if (adapter_field_is_empty(&x->record->values[field]) ||
	    (role != ROLE_UNSENT &&
	     (found == ADAPTER_DEFAULT_YES || is_guess || f->is_private ||
	      f->is_byline || f->describes_file))) {
		x->digests[field] |= DIGEST_NORMALIZED;
		x->is_pending |= role == ROLE_SENT || role == ROLE_DEFERRED;
	} else {
		x->digests[field] = 0;
		/* No update was due if the row has the default. */
		x->is_contested |=
			role == ROLE_DEFERRED &&
			adapter_default_check(c, s, field,
					      x->plan.digests[field]) !=
				ADAPTER_DEFAULT_YES;
	}
	if (is_guess)
		report_field(
			c, x, field,
			"is taken to have its initial value after an interrupted create, "
			"and gets the row's value; "
			"if a user had changed it, change it again");
	if (role == ROLE_SKIPPED && f->reference && !f->is_byline &&
	    x->digests[field])
		report_field(
			c, x, field,
			"was skipped because the API has no record for its value");
}

static void judge_field(struct adapter *c, struct effect *x,
			const struct id_map_entry *entry, size_t field)
{
	const struct resource *s = x->pending->resource;
	const struct value *v = &x->record->values[field];
	const uint64_t known = id_map_knows(&s->entries, entry, field, v);
	const enum field_role role = x->plan.roles[field];
	uint64_t *digest = &x->digests[field];
	const bool differs =
		role != ROLE_NONE && x->plan.digests[field] != *digest;

	if (!known &&
	    adapter_effect_was_sent(c, x->pending, x->record, field)) {
		x->n_there++;
		if (differs || adapter_field_is_copy(&s->table->fields[field]))
			*digest |= DIGEST_NORMALIZED;
	} else if (x->pending->action != SERVICE_CREATE) {
		*digest =
			known ? known
			      : adapter_absent_find(&s->entries, entry, field);
		if (known && role == ROLE_SKIPPED)
			*digest |= DIGEST_NORMALIZED;
		if (role == ROLE_UNSENT && s->sources &&
		    !(known & DIGEST_NORMALIZED) && !adapter_field_is_empty(v))
			*digest = 0;
	} else if (differs) {
		judge_created(c, x, field);
	} else if (role == ROLE_NONE && !adapter_field_is_empty(v)) {
		*digest = known;
	} else if (role == ROLE_NONE && v->state != VALUE_NULL) {
		*digest |= DIGEST_NORMALIZED;
	}
}

/* Adds the digests of sent values, like remember_sent() in readback.c. */
static void remember_sent(struct adapter *c, const struct effect *x,
			  struct id_map_entry *entry)
{
	const struct resource *s = x->pending->resource;

	for (size_t i = 1; i < s->table->n_fields; i++) {
		if (!adapter_edits_are_kept(s, i) ||
		    x->plan.roles[i] != ROLE_SENT ||
		    !adapter_effect_was_sent(c, x->pending, x->record, i) ||
		    (x->digests[i] & ~(uint64_t)DIGEST_NORMALIZED) ==
			    x->plan.digests[i])
			continue;
		uint64_t *digests =
			arena_widen(&c->turn, entry->digests, entry->n_digests,
				    1, sizeof *digests);

		digests[entry->n_digests++] = x->plan.digests[i];
		entry->digests = digests;
	}
}

bool adapter_effect_take(struct adapter *c, const struct pending_write *d,
			 const struct service_record *r,
			 struct id_map_entry *entry)
{
	const struct resource *s = d->resource;
	struct effect x = {
		.pending = d,
		.record = r,
		.plan = read_plan(c, s->table, write_ahead_plan(c, d)),
		.digests = unmapped_digests(c, s, r)};

	for (size_t i = 1; i < s->table->n_fields; i++)
		judge_field(c, &x, entry, i);
	id_map_renew(&s->entries, entry, r, x.digests);
	/* This version may also have new children, so it must not count as
	 * seen. */
	if (adapter_children_are_listed(c, s))
		entry->sign = 0;
	/*
	 * If our key is the remote ID, a record with other values may have
	 * existed before the create.
	 */
	if (d->action == SERVICE_CREATE && s->table->key == SERVICE_KEY_ID &&
	    !id_map_is_whole(&s->entries, entry))
		return false;
	const bool is_done = x.n_there > 0 && x.n_there >= d->n_loose_digests &&
			     !x.is_pending && !x.is_contested;

	if (is_done || (x.is_pending && x.plan.can_resume)) {
		entry->written = d->place;
		entry->is_unfinished = !is_done;
	}
	remember_sent(c, &x, entry);
	return is_done;
}
