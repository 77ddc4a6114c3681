#include "node/ctl/replicate/large_objects.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"

#define CHUNK_BYTES "131072"
#define STATE_KEY "target_large_objects"

enum {
	/* A transaction holds a lock for each object that it changes. */
	BATCH_CHUNKS_MAX = 50,
	CHUNK_OID = 0,
	CHUNK_OFFSET,
	CHUNK_DATA,
	CHUNK_SETTINGS, /* SQL; only in an object's first chunk */
};

/* The last chunk of an object is short, or empty. 262144 is INV_READ. */
#define CHUNKS_SQL                                                             \
	"SELECT m.oid, start, lo_get(m.oid, start, " CHUNK_BYTES "), %s "      \
	"FROM pg_largeobject_metadata m, lo_open(m.oid, 262144) fd, "          \
	"generate_series(0, lo_lseek64(fd, 0, 2) + lo_close(fd), " CHUNK_BYTES \
	") start WHERE m.oid <> ALL ({'%s'}::oid[])"

/* Its arguments are the roles that may own an object, and all roles. */
#define SETTINGS_SQL                                                             \
	"CASE start WHEN 0 THEN concat("                                         \
	"'COMMENT ON LARGE OBJECT ' || m.oid || ' IS ' || "                      \
	"quote_literal(obj_description(m.oid, 'pg_largeobject')) || ';', "       \
	"(SELECT format('ALTER LARGE OBJECT %%s OWNER TO %%I;', m.oid, o) "      \
	"FROM pg_get_userbyid(m.lomowner) o WHERE o = ANY ({'%s'}::name[])), "   \
	"(SELECT string_agg(format('GRANT %%s ON LARGE OBJECT %%s TO %%s%%s;', " \
	"privilege_type, m.oid, "                                                \
	"CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, "    \
	"CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END), '') "            \
	"FROM aclexplode(m.lomacl) WHERE grantee = 0 "                           \
	"OR pg_get_userbyid(grantee) = ANY ({'%s'}::name[]))) END"

struct object_pass {
	struct copier *c;
	size_t side; /* that is read */
	bool is_writing;
	struct copy_digest digest; /* counts objects */
	/* The chunks that are yet to be written, and their places. */
	struct sql batch, places;
	size_t n_chunks;
	uint64_t unverified; /* the sum of their digests */
};

static int count_objects(struct copier *c, uint64_t *n, struct err *e)
{
	struct sql_result count;

	*n = 0;
	if (!copier_is_within(c, NATIVE_POSTGRES))
		return 0;
	const int rc = copier_query(
		c, REPLICATE_SOURCE,
		"SELECT count(*) FROM pg_largeobject_metadata", &count, e);

	if (rc == 0)
		*n = strtoull(count.rows[0][0], NULL, 10);
	return rc;
}

int large_objects_list(struct copier *c, struct name_list *labels,
		       struct err *e)
{
	uint64_t n;
	const int rc = count_objects(c, &n, e);

	if (n)
		name_list_add(labels,
			      REPLICATE_TEXT(c->r, "%" PRIu64 " large object%s",
					     n, n == 1 ? "" : "s"),
			      &c->r->arena);
	return rc;
}

static uint64_t digest_chunk(const struct sql_row *chunk)
{
	uint64_t digest = 0;

	for (size_t i = 0; i <= CHUNK_DATA; i++)
		digest = digest64_seed(chunk->values[i], chunk->lengths[i],
				       digest);
	return digest;
}

static int verify_chunk(void *ctx, const struct sql_row *chunk, struct err *e)
{
	((struct object_pass *)ctx)->unverified -= digest_chunk(chunk);
	return 0;
}

/* Writes the batch in one transaction, and reads it back. */
static int flush_chunks(struct object_pass *p, struct err *e)
{
	struct sql_client *target = &p->c->sessions[REPLICATE_TARGET];
	char progress[64];

	if (!p->n_chunks)
		return 0;
	sql_insert(&p->places, 0,
		   "SELECT id, start, lo_get(id, start, " CHUNK_BYTES ") "
		   "FROM (VALUES ");
	sql_add(&p->places, ") chunk (id, start)");
	if (sql_client_run(target, p->batch.text, e) ||
	    sql_client_visit(target, p->places.text,
			     (struct sql_visitor){verify_chunk, p}, e))
		return e->code;
	if (p->unverified)
		return err_set(e, ERR_DATA,
			       "the target does not return the source's data");
	sql_clear(&p->batch);
	sql_clear(&p->places);
	p->n_chunks = 0;
	(void)snprintf(progress, sizeof progress,
		       "Copying large objects: %" PRIu64, p->digest.n_rows);
	replicate_show_progress(p->c->r, progress, COPY_PROGRESS_MS);
	return 0;
}

/* An object that exists in the target is from an earlier attempt. */
static int take_chunk(void *ctx, const struct sql_row *chunk, struct err *e)
{
	struct object_pass *p = ctx;
	const char *oid = chunk->values[CHUNK_OID];
	const char *offset = chunk->values[CHUNK_OFFSET];
	const bool is_first = strcmp(offset, "0") == 0;
	const uint64_t digest = digest_chunk(chunk);

	p->digest.n_rows += is_first;
	p->digest.sum += digest;
	if (!p->is_writing)
		return 0;
	if (is_first)
		sql_add(&p->batch,
			"SELECT lo_unlink(oid) FROM pg_largeobject_metadata "
			"WHERE oid = '%s'; SELECT lo_create('%s'); %s",
			oid, oid, chunk->values[CHUNK_SETTINGS]);
	sql_add(&p->batch, "SELECT lo_put('%s', %s, '%s');", oid, offset,
		chunk->values[CHUNK_DATA]);
	sql_comma(&p->places, p->n_chunks++);
	sql_add(&p->places, "('%s'::oid, %s)", oid, offset);
	p->unverified += digest;
	return p->batch.len < COPY_BATCH_BYTES && p->n_chunks < BATCH_CHUNKS_MAX
		       ? 0
		       : flush_chunks(p, e);
}

/* `skipped` is an array of OIDs. */
static int visit_chunks(struct object_pass *p, const char *settings,
			const char *skipped, struct err *e)
{
	int rc = sql_client_visit(
		&p->c->sessions[p->side],
		COPY_SQL(p->c, REPLICATE_SOURCE, CHUNKS_SQL, settings, skipped),
		(struct sql_visitor){take_chunk, p}, e);

	rc = rc ? rc : flush_chunks(p, e);
	sql_free(&p->batch);
	sql_free(&p->places);
	return rc;
}

/* Returns the OIDs that the target had before the first attempt, as an array.
 * They are saved before anything is written. */
static int read_earlier_objects(struct copier *c, const char **out,
				struct err *e)
{
	struct replicate *r = c->r;
	struct sql_result oids;

	*out = json_string_value(json_object_get(r->state, STATE_KEY));
	if (*out)
		return 0;
	if (copier_query(
		    c, REPLICATE_TARGET,
		    "SELECT array(SELECT oid FROM pg_largeobject_metadata)",
		    &oids, e))
		return e->code;
	*out = oids.rows[0][0];
	json_object_set_new(r->state, STATE_KEY, json_string(*out));
	return replicate_save_state(r, r->phase)
		       ? err_set(e, ERR_IO,
				 "cannot write to the data directory")
		       : 0;
}

static int check_collisions(struct copier *c, const char *earlier,
			    struct err *e)
{
	struct sql_result taken;

	if (copier_query(c, REPLICATE_SOURCE,
			 COPY_SQL(c, REPLICATE_SOURCE,
				  "SELECT count(*), min(oid) "
				  "FROM pg_largeobject_metadata "
				  "WHERE oid = ANY ({'%s'}::oid[])",
				  earlier),
			 &taken, e))
		return e->code;
	if (!taken.rows[0][1])
		return 0;
	return err_set(
		e, ERR_EXISTS,
		"%s of them were not copied, "
		"because the target had large objects with the same OIDs, such as %s",
		taken.rows[0][0], taken.rows[0][1]);
}

static int copy_objects(struct object_pass *p, struct err *e)
{
	static const char roles_sql[] =
		"SELECT array(SELECT rolname FROM pg_roles "
		"WHERE pg_has_role(oid, 'USAGE')), "
		"array(SELECT rolname FROM pg_roles)";
	struct copier *c = p->c;
	struct sql_result roles;
	const char *earlier = NULL;

	if (read_earlier_objects(c, &earlier, e) ||
	    copier_query(c, REPLICATE_TARGET, roles_sql, &roles, e) ||
	    visit_chunks(p,
			 COPY_SQL(c, REPLICATE_SOURCE, SETTINGS_SQL,
				  roles.rows[0][0], roles.rows[0][1]),
			 earlier, e))
		return e->code;
	return check_collisions(c, earlier, e);
}

static int compare_objects(struct object_pass *source, struct err *e)
{
	struct object_pass target = {.c = source->c, .side = REPLICATE_TARGET};
	const char *earlier = NULL;

	if (read_earlier_objects(source->c, &earlier, e) ||
	    visit_chunks(source, "NULL", "{}", e) ||
	    visit_chunks(&target, "NULL", earlier, e))
		return e->code;
	if (source->digest.sum != target.digest.sum)
		return err_set(e, ERR_DATA, "the target's differ");
	return 0;
}

int large_objects_copy(struct copier *c, struct copy_digest *digest)
{
	struct object_pass p = {.c = c, .is_writing = !c->is_comparing};
	struct err e = {0};
	uint64_t n;
	/* The source may have deleted all that were copied. */
	const bool has_copies =
		c->is_comparing && json_object_get(c->r->state, STATE_KEY);

	if (count_objects(c, &n, &e) == 0 && n == 0 && !has_copies)
		return 0;
	if (!e.code && (p.is_writing ? copy_objects(&p, &e)
				     : compare_objects(&p, &e)) == 0)
		*digest = p.digest;
	return copier_report(c, "large objects", p.digest.n_rows, &e);
}

int large_objects_recheck(struct copier *c, const struct copy_digest *digest,
			  struct err *e)
{
	struct object_pass p = {.c = c};

	if (!digest->n_rows)
		return 0;
	const int rc = visit_chunks(&p, "NULL", "{}", e);

	if (rc == 0 && p.digest.sum != digest->sum)
		return err_set(e, ERR_CHANGED, "they have changed");
	return rc;
}
