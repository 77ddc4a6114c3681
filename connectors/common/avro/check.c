#include "connectors/common/avro/check.h"

#include "connectors/common/avro/serializer.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"

static void report_unregistered(const struct avro_check *c, const char *table,
				const struct registry_entry *entry)
{
	struct value_buf command = {0};

	registry_put_command(c->registry, entry, &command);
	put_char(&command, 0);
	connector_find(
		c->out, true, table, (const char *)command.data,
		"subject %s does not have the table's schema, and auto_register is false; "
		"register it, adding your credentials to the command",
		entry->subject);
	connector_find_label(c->out, FINDING_BY_HAND);
	value_buf_free(&command);
}

static int check_subject(const struct avro_check *c, const char *table,
			 const struct event_datum *datum, int64_t *id,
			 struct err *e)
{
	struct registry_entry entry;
	struct err why = {0};
	uint32_t found;

	if (serializer_describe(c->options, datum, c->out->arena, &entry,
				&why)) {
		connector_find(c->out, true, table, NULL, "%s", why.text);
		return 0;
	}
	int rc = registry_find(c->registry, &entry, &found, &why);

	if (rc == 0)
		*id = found;
	else if (rc == ERR_NOTFOUND && serializer_may_register(c->options))
		rc = registry_check(c->registry, &entry, &why);
	if (rc == ERR_UNFIT)
		serializer_explain(c->registry, entry.subject, datum, &why);
	if (rc == ERR_NOTFOUND)
		report_unregistered(c, table, &entry);
	else if (rc == ERR_UNFIT || rc == ERR_DATA)
		connector_find(
			c->out, true, table, NULL,
			"the schema registry would reject the schema for subject %s: %s; "
			"match the previous producer's settings, "
			"change the table or the subject's compatibility level, "
			"or use another topic",
			entry.subject, why.text);
	else if (rc)
		return err_copy(e, &why);
	return 0;
}

static void check_names(const struct avro_check *c,
			const struct envelope_layout *l)
{
	for (const struct event_form *f = l->forms; f < l->forms + l->n_forms;
	     f++) {
		const char *name = schema_adjust_field(
			f->name, f->style->field_names, c->out->arena);

		/* An explicit setting needs no warning. */
		if (strcmp(name, f->name) == 0 ||
		    option_find(c->options, "field_names"))
			continue;
		connector_find(
			c->out, false, l->table->side->table, NULL,
			"column %s becomes the field %s, because its name is not valid in Avro; "
			"set field_names: avro to accept that",
			f->name, name);
	}
}

int avro_check_target(const struct avro_check *c, const struct event_maker *m,
		      size_t table, int64_t *key_id, struct err *e)
{
	const struct envelope_layout *l = &m->layouts[table];
	const char *name = l->table->side->table;
	const struct event_datum key = {.topic = l->topic,
					.is_key = true,
					.schema = l->sent.key_schema};
	const struct event_datum value = {.topic = l->topic,
					  .schema = l->sent.value_schema};
	int64_t value_id;
	int rc = 0;

	*key_id = AVRO_UNUSED;
	check_names(c, l);
	if (event_is_routed(m, table)) {
		connector_find(
			c->out, false, name, NULL,
			"the table's topics depend on its rows, so their subjects are not checked in advance");
		connector_find_label(c->out, FINDING_NOTE | FINDING_ALIKE);
		return 0;
	}
	if (m->style.key.encoding == ENCODING_AVRO && key.schema) {
		*key_id = AVRO_UNREGISTERED;
		rc = check_subject(c, name, &key, key_id, e);
	}
	if (rc == 0 && m->style.value.encoding == ENCODING_AVRO && value.schema)
		rc = check_subject(c, name, &value, &value_id, e);
	return rc;
}

void avro_check_source(const struct avro_check *c,
		       const struct connector_table *t)
{
	for (size_t i = 0; i < t->table->n_fields; i++) {
		const char *field = t->side->columns[i];
		/* A dot leads into a nested record. */
		const char *name = schema_adjust_name(field, SCHEMA_ADJUST_AVRO,
						      c->out->arena);

		if (field[0] != '$' && strcmp(name, field) != 0)
			connector_find(
				c->out, false, t->side->table, NULL,
				"%s is not a valid Avro field name, so its column probably gets no values; "
				"map the column in `fields` to the messages' field, such as %s",
				field, name);
	}
}
