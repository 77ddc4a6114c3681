#include "mongodb_bed.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

const struct connector_table *
mongodb_bed_table(const struct bed_column *columns, struct arena *arena)
{
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	Synod__Definition__Side *s = arena_alloc(arena, sizeof *s);
	size_t n = 0;

	while (columns[n].name)
		n++;
	synod__definition__table__init(t);
	synod__definition__side__init(s);
	s->is_source = s->is_target = true;
	t->n_fields = s->n_columns = s->n_declared = n;
	t->fields = arena_zero(arena, n, sizeof(void *));
	s->columns = arena_zero(arena, n, sizeof(void *));
	s->declared = arena_zero(arena, n, sizeof(void *));
	for (size_t i = 0; i < n; i++) {
		Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);
		Synod__Definition__Declared *d = arena_alloc(arena, sizeof *d);

		synod__definition__field__init(f);
		synod__definition__declared__init(d);
		f->type = columns[i].type;
		f->is_key = columns[i].is_key;
		f->is_lossy = columns[i].is_lossy;
		if (columns[i].declared)
			d->native = arena_strdup(arena, columns[i].declared);
		t->fields[i] = f;
		s->declared[i] = d;
		s->columns[i] = arena_strdup(arena, columns[i].name);
	}
	const struct connector_table table = {
		.table = t, .side = s, .is_two_way = true};

	return arena_copy(arena, &table, sizeof table);
}
