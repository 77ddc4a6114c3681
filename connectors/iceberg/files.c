#include "connectors/iceberg/files.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/iceberg/index.h"
#include "connectors/iceberg/manifest.h"

void ice_file_free(struct ice_file *f)
{
	CHECK(!f->segments);
	free(f->path);
	value_buf_free(&f->partition);
	value_buf_free(&f->metrics);
	free(f->deleted);
	free(f->staged);
	free(f->references);
	free(f);
}

void ice_manifest_free(struct ice_manifest *m)
{
	free(m->path);
	value_buf_free(&m->record);
	free(m);
}

void ice_files_add(struct ice_files *files, struct ice_file *f)
{
	files->list =
		(struct ice_file **)mem_room((void *)files->list, files->n,
					     &files->cap, sizeof *files->list);
	files->list[files->n++] = f;
}

void ice_files_add_manifest(struct ice_files *files, struct ice_manifest *m)
{
	files->manifests = (struct ice_manifest **)mem_room(
		(void *)files->manifests, files->n_manifests,
		&files->manifests_cap, sizeof *files->manifests);
	files->manifests[files->n_manifests++] = m;
}

bool ice_files_share_partition(const struct ice_file *a,
			       const struct ice_file *b)
{
	return a->spec_id == b->spec_id &&
	       bytes_compare(value_buf_view(&a->partition),
			     value_buf_view(&b->partition)) == 0;
}

int ice_files_compare(const void *a, const void *b)
{
	const struct ice_file *x = *(struct ice_file *const *)a;
	const struct ice_file *y = *(struct ice_file *const *)b;

	if (x->spec_id != y->spec_id)
		return x->spec_id < y->spec_id ? -1 : 1;
	const int order = bytes_compare(value_buf_view(&x->partition),
					value_buf_view(&y->partition));

	return order ? order : strcmp(x->path, y->path);
}

/* -- dropping -------------------------------------------------------------- */
static void drop_references(struct ice_file *f)
{
	size_t n = 0;

	for (size_t i = 0; i < f->n_references; i++)
		if (!f->references[i].file->is_removed)
			f->references[n++] = f->references[i];
	f->n_references = n;
}

void ice_files_drop_removed(struct ice_table *t)
{
	struct ice_files *files = &t->files;
	size_t n = 0;

	for (size_t i = 0; i < files->n; i++)
		drop_references(files->list[i]);
	for (size_t i = 0; i < files->n; i++) {
		struct ice_file *f = files->list[i];

		if (!f->is_removed) {
			files->list[n++] = f;
			continue;
		}
		ice_index_drop(t->session, f);
		ice_file_free(f);
	}
	files->n = n;
	n = 0;
	for (size_t i = 0; i < files->n_manifests; i++)
		if (files->manifests[i]->is_replaced)
			ice_manifest_free(files->manifests[i]);
		else
			files->manifests[n++] = files->manifests[i];
	files->n_manifests = n;
}

static void remove_all(struct ice_files *files)
{
	for (size_t i = 0; i < files->n; i++)
		files->list[i]->is_removed = true;
	for (size_t i = 0; i < files->n_manifests; i++)
		files->manifests[i]->is_replaced = true;
}

void ice_files_clear(struct ice_table *t)
{
	remove_all(&t->files);
	ice_files_drop_removed(t);
	free((void *)t->files.list);
	free((void *)t->files.manifests);
	t->files = (struct ice_files){0};
}

/* They are read again from the delete files when they are needed. */
static void forget_deletes(struct ice_files *files)
{
	for (size_t i = 0; i < files->n; i++) {
		struct ice_file *f = files->list[i];

		free(f->deleted);
		free(f->staged);
		f->deleted = f->staged = NULL;
		f->n_deleted = f->n_references = 0;
		f->is_loaded = f->has_erased_rows = false;
	}
}

void ice_files_roll_back(struct ice_table *t)
{
	bool is_changed = false;

	for (size_t i = 0; i < t->files.n; i++) {
		struct ice_file *f = t->files.list[i];
		struct err ignored = {0};

		is_changed |= f->is_removed || f->staged || f->has_erased_rows;
		f->is_removed = !f->manifest;
		if (f->is_removed)
			(void)ice_storage_remove(t->session->storage, f->path,
						 &ignored);
	}
	if (is_changed)
		forget_deletes(&t->files);
	ice_files_drop_removed(t);
	t->staged_id = 0;
}

/* -- loading --------------------------------------------------------------- */
struct files_loader {
	struct ice_table *table;
	struct map *manifests, *files; /* the known ones, by their paths */
};

static void *find_by_path(const struct map *map, const char *path)
{
	struct bytes found;
	void *pointer = NULL;

	if (map_get(map, bytes_of_text(path), &found))
		memcpy((void *)&pointer, found.data, sizeof pointer);
	return pointer;
}

static void put_by_path(struct map *map, const char *path, void *pointer)
{
	map_put(map, bytes_of_text(path),
		(struct bytes){(const uint8_t *)&pointer, sizeof pointer});
}

/* A file that has only moved to another manifest keeps its index. */
static int take_file(void *ctx, struct ice_file *f, struct err *e)
{
	struct files_loader *l = ctx;
	struct ice_file *known = find_by_path(l->files, f->path);

	f->manifest->n_files++;
	if (!known || !known->is_removed) {
		ice_files_add(&l->table->files, f);
		return 0;
	}
	known->manifest = f->manifest;
	known->snapshot_id = f->snapshot_id;
	known->sequence = f->sequence;
	known->file_sequence = f->file_sequence;
	known->is_removed = false;
	ice_file_free(f);
	return 0;
}

static int take_manifest(void *ctx, struct ice_manifest *m, struct err *e)
{
	struct files_loader *l = ctx;
	struct ice_manifest *known = find_by_path(l->manifests, m->path);

	if (known) {
		known->is_replaced = false;
		ice_manifest_free(m);
		return 0;
	}
	ice_files_add_manifest(&l->table->files, m);
	return ice_manifest_read(l->table, m,
				 &(struct ice_file_sink){l, take_file}, e);
}

/* Has no deleted row come back since the files were loaded? */
static bool are_deletes_kept(const struct ice_table *t)
{
	const struct ice_snapshot *s = t->metadata.current;

	for (size_t i = 0; s && i < t->metadata.n_snapshots; i++) {
		if (s->is_foreign)
			return false;
		if (s->parent_id == t->files.snapshot_id)
			return true;
		s = ice_metadata_snapshot(&t->metadata, s->parent_id);
	}
	return false;
}

int ice_files_load(struct ice_table *t, struct err *e)
{
	struct ice_files *files = &t->files;
	const struct ice_snapshot *current = t->metadata.current;
	int rc = 0;

	CHECK(t->staged_id == 0);
	if (files->snapshot_id == ice_metadata_head(&t->metadata))
		return 0;
	struct files_loader l = {t, map_new(), map_new()};

	if (!are_deletes_kept(t))
		forget_deletes(files);
	for (size_t i = 0; i < files->n; i++)
		put_by_path(l.files, files->list[i]->path, files->list[i]);
	for (size_t i = 0; i < files->n_manifests; i++)
		put_by_path(l.manifests, files->manifests[i]->path,
			    files->manifests[i]);
	remove_all(files);
	if (current)
		rc = ice_manifest_list_read(
			t, current->manifest_list,
			&(struct ice_manifest_sink){&l, take_manifest}, e);
	map_free(l.manifests);
	map_free(l.files);
	for (size_t i = 0; i < files->n; i++)
		files->list[i]->is_removed =
			files->list[i]->manifest->is_replaced;
	ice_files_drop_removed(t);
	files->snapshot_id = ice_metadata_head(&t->metadata);
	if (rc)
		ice_files_clear(t);
	return rc;
}
