#include "node/task/viewer/reason.h"

#include <stdio.h>
#include <string.h>

#include "cluster/core/control/control.h"
#include "cluster/core/security/scrub.h"
#include "proto/definition.pb-c.h"

static bool withholds_any(struct viewer *v, uint32_t connection_id)
{
	const struct catalog_table *t;

	for (size_t i = 0; !v->has_withholding && v->catalog &&
			   (t = catalog_at(v->catalog, i));
	     i++)
		if (!viewer_table(v, NULL, t).is_open)
			v->withholding |= t->members;
	v->has_withholding = true;
	return (v->withholding & catalog_bit(connection_id)) != 0;
}

const char *reason_shown(struct viewer *v, uint32_t connection_id, int code,
			 const char *text, char buf[ERR_TEXT_MAX])
{
	if (scrub_text(NULL, code, text, buf) == text ||
	    !withholds_any(v, connection_id))
		return text;
	return scrub_text(v->catalog, code, text, buf);
}

static bool may_quote_rows(struct viewer *v, const struct shown_table *shown)
{
	const Synod__Definition__Table *t = shown->table;
	bool is_open = shown->is_open;

	for (size_t i = 0; is_open && v && t && i < t->n_sides; i++)
		is_open = !withholds_any(v, t->sides[i]->connection_id);
	return is_open;
}

const char *reason_of_table(struct viewer *v, const struct shown_table *shown,
			    int code, const char *text, char buf[ERR_TEXT_MAX])
{
	return may_quote_rows(v, shown)
		       ? text
		       : scrub_text(v ? v->catalog : NULL, code, text, buf);
}

void reason_withhold(struct viewer *v, const struct catalog_table *t,
		     struct err *e)
{
	const struct shown_table shown = viewer_table(v, NULL, t);
	const char *text = TABLE_REASON(v, &shown, e->code, e->text);

	if (text != e->text)
		(void)err_set(e, e->code, "%s", text);
}

const char *reason_public(const struct catalog *catalog, uint32_t connection_id,
			  const struct err *e, char buf[ERR_TEXT_MAX])
{
	struct viewer v = {.catalog = catalog};
	const char *text =
		reason_shown(&v, connection_id, e->code, e->text, buf);

	viewer_clear(&v);
	return text;
}

/* NULL: it was removed. */
static const struct catalog_table *table_of_event(const struct catalog *catalog,
						  const struct control_event *e)
{
	const struct catalog_table *t;

	for (size_t i = 0; catalog && (t = catalog_at(catalog, i)); i++)
		if (strcmp(t->table->name, e->table) == 0 &&
		    strcmp(t->sync->name, e->sync) == 0)
			return t;
	return NULL;
}

void reason_withhold_event(struct viewer *v, struct control_event *e)
{
	const char *summary = scrub_event_summary(e->type);

	if (!summary)
		return;
	const struct shown_table shown =
		viewer_table(v, NULL, table_of_event(v->catalog, e));
	const bool is_key_withheld = shown_is_key_withheld(&shown);
	const char *text = TABLE_REASON(v, &shown, 0, e->text);

	if (is_key_withheld && e->key[0])
		(void)snprintf(e->key, sizeof e->key, SHOWN_WITHHELD);
	/* A reference is both a field's value and another table's key. */
	if (is_key_withheld ||
	    (scrub_event_has_reference(e->type) && !may_quote_rows(v, &shown)))
		(void)snprintf(e->text, sizeof e->text,
			       "table %s: %s (details withheld)", e->table,
			       summary);
	else if (text != e->text)
		(void)snprintf(e->text, sizeof e->text, "%s", text);
}
