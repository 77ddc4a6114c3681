/* Enum labels that row filters name. After such a label is renamed or removed,
 * the filter would select other rows. A filter that lists both the old and the
 * new name is not affected. The old labels are those of Field.native. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/value/native_type.h"
#include "node/define/resolve/table/table.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { LABEL_BYTES = 1024, MESSAGE_BYTES = 400 };

struct label_filter {
	Synod__Definition__Comparison *const *list;
	size_t n, field;
	const char *script;
};

static bool is_quoted_in(const char *script, const char *label)
{
	const size_t len = strlen(label);

	for (const char *at = script; (at = strpbrk(at, "'\"")); at++)
		if (strncmp(at + 1, label, len) == 0 && at[len + 1] == *at)
			return true;
	return false;
}

static bool names_label(const struct label_filter *f, const char *label)
{
	for (size_t i = 0; i < f->n; i++) {
		struct value_reader in =
			value_reader(codec_bytes(f->list[i]->value));
		struct value v;

		if (f->list[i]->field != f->field)
			continue;
		if (is_quoted_in(f->script, label))
			return true;
		while (in.at != in.end && value_read(&in, &v))
			if ((v.type == VALUE_ENUM || v.type == VALUE_TEXT) &&
			    bytes_compare(v.bytes, bytes_of_text(label)) == 0)
				return true;
	}
	return false;
}

static size_t count_named(const struct label_filter *f, const char *type)
{
	/* All dialects list their labels in the same way. */
	const struct native native = native_parse(NATIVE_POSTGRES, type);
	const char *at = NULL;
	char label[LABEL_BYTES];
	size_t n = 0;

	while (f->n && native_label(&native, &at, label, sizeof label))
		n += names_label(f, label);
	return n;
}

bool labels_are_lost(const Synod__Definition__Table *t, size_t side,
		     size_t field, const char *was,
		     const struct connector_column *now)
{
	if (!now || now->type != VALUE_ENUM || !t->sides[side]->is_source ||
	    !native_parse(NATIVE_POSTGRES, now->native).labels)
		return false;
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		/* The field takes the first side's labels, so this is the last
		 * chance to check the filters of the other sides. */
		const struct label_filter where = {
			s->where, side == 0 || side == i ? s->n_where : 0,
			field, s->condition};
		const struct label_filter holds = {s->holds, s->n_holds, field,
						   ""};

		if (count_named(&where, now->native) <
			    count_named(&where, was) ||
		    count_named(&holds, now->native) < count_named(&holds, was))
			return true;
	}
	return false;
}

bool labels_check(struct table_work *w, const Synod__Definition__Table *t)
{
	char text[MESSAGE_BYTES];

	if (!w->was || w->c->env->level < LEVEL_COMPLETE_LOG)
		return true;
	for (size_t i = 0; i < w->n_fields; i++) {
		const Synod__Definition__Field *was =
			lookup_field(w->was, t->fields[i]->name);

		for (size_t j = 0; was && j < w->n_sides; j++) {
			const struct connector_column *c =
				w->fields[i].columns[j];

			if (!labels_are_lost(t, j, i, was->native, c))
				continue;
			(void)snprintf(
				text, sizeof text,
				"the row filter of %.100s names an enum label that column %.64s no longer has; "
				"update the filter, or restore the label",
				t->name, c->name);
			table_refuse(w, &w->sides[j], text);
			return false;
		}
	}
	return true;
}
