#include "proto/flag.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/definition.pb-c.h"

uint32_t flag_off_percent(const Synod__Definition__Table *t, size_t field)
{
	const uint32_t own =
		field < t->n_fields ? t->fields[field]->off_percent : 0;

	return own > t->off_percent ? own : t->off_percent;
}

bool flag_has_any(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (flag_off_percent(t, i))
			return true;
	return false;
}

bool flag_has_share(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (flag_is_share(flag_off_percent(t, i)))
			return true;
	return false;
}

/* No key field has a flag, so the first field stands for the table. */
bool flag_gains(const Synod__Definition__Table *from,
		const Synod__Definition__Table *to)
{
	for (size_t i = 0; i < from->n_fields && i < to->n_fields; i++)
		if (!from->fields[i]->is_retired &&
		    !to->fields[i]->is_retired &&
		    flag_off_percent(to, i) < flag_off_percent(from, i))
			return true;
	return false;
}

bool flag_parse(const char *text, uint32_t *off_percent)
{
	const size_t n_digits = strspn(text, "0123456789");
	unsigned long percent = FLAG_BUCKETS + 1;

	if (strcmp(text, "on") == 0)
		percent = FLAG_BUCKETS;
	else if (strcmp(text, "off") == 0)
		percent = 0;
	else if (n_digits && strcmp(text + n_digits, "%") == 0)
		percent = strtoul(text, NULL, 10);
	if (percent > FLAG_BUCKETS)
		return false;
	*off_percent = FLAG_BUCKETS - (uint32_t)percent;
	return true;
}

const char *flag_text(uint32_t off_percent, char buf[FLAG_TEXT_BYTES])
{
	if (!flag_is_share(off_percent))
		return off_percent ? "off" : "on";
	(void)snprintf(buf, FLAG_TEXT_BYTES, "%u%%",
		       FLAG_BUCKETS - off_percent);
	return buf;
}

/* PostgreSQL's canonical names are quoted where they must be, and people leave
 * the quotes out. */
static const char *skip_table(const char *name, const char *table)
{
	for (; *table; table++) {
		if (*name == *table)
			name++;
		else if (*table != '"')
			return NULL;
	}
	if (name[0] == '.' && name[1])
		return name + 1;
	return name[0] ? NULL : name;
}

const char *flag_field_of(const char *name, const char *table)
{
	const char *field = skip_table(name, table);
	const char *dot = strchr(table, '.');

	return field || !dot ? field : skip_table(name, dot + 1);
}
