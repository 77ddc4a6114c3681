/* synodctl replicate: the PostgreSQL roles that the setup grants to the URL's
 * user. The node needs them to publish and alter tables, so they are revoked
 * only when the replica is removed. */
#include <string.h>

#include "connectors/common/value/sql_token.h"
#include "node/ctl/replicate/replicate.h"

/* The roles of "GRANT a, b TO user", as SQL identifiers. Other SQL has none. */
static struct name_list granted_roles(struct replicate *r, const char *sql)
{
	struct name_list roles = {0};
	struct token t = token_read(sql);

	while (token_is(&t, roles.n ? "," : "grant")) {
		t = token_read(t.at + t.len);
		name_list_add(&roles, arena_text(&r->arena, t.at, t.len),
			      &r->arena);
		t = token_read(t.at + t.len);
	}
	return token_is(&t, "to") ? roles : (struct name_list){0};
}

bool replicate_grants_membership(struct replicate *r,
				 const Synod__Admin__DefineResponse *plan,
				 const Synod__Admin__DefineChange *d)
{
	const struct name_list wanted = granted_roles(r, d->repair);

	for (size_t i = 0; wanted.n == 1 && i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *step = plan->changes[i];

		if (strcmp(step->what, d->what) == 0 &&
		    replicate_is_setup_step(r, step) &&
		    name_list_has(granted_roles(r, step->repair),
				  wanted.names[0]))
			return true;
	}
	return false;
}

/* Runs PL/pgSQL statements. Returns the error, or NULL. */
static const char *run_block(struct replicate *r,
			     const struct replicate_side *side,
			     const char *body)
{
	struct connector_statement s = {
		.sql = writer_text(&side->writer, "DO {'%s'}",
				   REPLICATE_TEXT(r, "BEGIN %s END", body))};

	replicate_run_sql(r, side, &s, 1);
	return s.code ? s.why : NULL;
}

/* From PostgreSQL 16, a role's creator has an implicit membership that only
 * allows granting the role. That one does not count. */
static const char *require_no_membership(const struct replicate_side *side,
					 const char *role)
{
	return writer_text(
		&side->writer,
		"IF EXISTS (SELECT FROM pg_auth_members m "
		"WHERE roleid = to_regrole({'%s'}) AND pg_get_userbyid(member) = current_user "
		"AND (grantor = member "
		"OR to_jsonb(m) ->> 'inherit_option' IS DISTINCT FROM 'false')) "
		"THEN RAISE 'another role granted it'; END IF;",
		role);
}

static json_t *recorded_roles(struct replicate *r,
			      const struct replicate_side *side)
{
	return replicate_state_object(
		r, REPLICATE_TEXT(r, "%s_roles", side->name));
}

void replicate_record_memberships(struct replicate *r,
				  const struct replicate_side *side,
				  const char *sql)
{
	const struct name_list roles = granted_roles(r, sql);

	for (size_t i = 0; i < roles.n; i++)
		if (!run_block(r, side,
			       require_no_membership(side, roles.names[i])))
			json_object_set_new(
				recorded_roles(r, side), roles.names[i],
				json_string(db_url_get(&side->url, "user")));
}

/* A membership applies to the whole server. This replica's own sessions may
 * still be closing, so its databases' sessions do not count. */
static const char *require_no_replica(const struct replicate *r,
				      const struct replicate_side *side)
{
	const char *other =
		db_url_get(&r->sides[side == r->sides].url, "database");

	return writer_text(
		&side->writer,
		"IF to_regnamespace('synod') IS NOT NULL "
		"OR EXISTS (SELECT FROM pg_replication_slots WHERE slot_name ~ '^synod_') "
		"OR EXISTS (SELECT FROM pg_stat_activity "
		"WHERE application_name ~ '^synod' AND usename = current_user "
		"AND datname NOT IN (current_database(), {'%s'})) "
		"THEN RAISE 'another replica may need it'; END IF;",
		other ? other : "");
}

void replicate_revoke_memberships(struct replicate *r,
				  const struct replicate_side *side)
{
	json_t *roles = recorded_roles(r, side);

	for (void *at = json_object_iter(roles); at;
	     at = json_object_iter_next(roles, at)) {
		const char *role = json_object_iter_key(at);
		const char *user =
			json_string_value(json_object_iter_value(at));

		if (!user)
			continue;
		const char *revoke = writer_text(
			&side->writer, "REVOKE %s FROM {%s};", role, user);
		const bool is_self =
			strcmp(user, db_url_get(&side->url, "user")) == 0;
		const char *why = run_block(
			r, side,
			REPLICATE_TEXT(
				r, "%s %s %s", require_no_replica(r, side),
				revoke,
				is_self ? require_no_membership(side, role)
					: ""));

		if (why)
			replicate_say(
				r,
				"warning: a role membership stays in the %s (%s); "
				"to remove it, run: %s",
				side->name, why, revoke);
	}
}
