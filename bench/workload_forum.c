/* A forum with what the other workloads lack: a cycle of foreign keys, a table
 * that references itself, partial unique indexes, and documents. Each
 * transaction adds a reply of 1.3 kB, updates its topic and its author, and
 * casts a vote. One in ten first opens a topic, one in ten edits the previous
 * post, and one in 50 moves the accepted answer to the reply. */
#include "bench/workload.h"

/* 30,000 rows are 10,000 each of members, topics and posts. */
#define SIZES "n_each bigint := n_rows / 3; "
/* Side s numbers its new rows from (s + 1) times this. */
#define POST_RANGE "1000000000::bigint"

static const char tables[] =
	"CREATE TABLE members (id bigint PRIMARY KEY, handle text NOT NULL, "
	"left_at timestamptz, n_posts integer NOT NULL, settings jsonb NOT NULL);"
	"CREATE UNIQUE INDEX ON members (handle) WHERE left_at IS NULL;"
	"CREATE TABLE topics (id bigint PRIMARY KEY, "
	"author_id bigint NOT NULL REFERENCES members, title text NOT NULL, "
	"last_post_id bigint);"
	"CREATE TABLE posts (id bigint PRIMARY KEY, "
	"topic_id bigint NOT NULL REFERENCES topics ON DELETE CASCADE, "
	"reply_to bigint REFERENCES posts, "
	"author_id bigint NOT NULL REFERENCES members, "
	"is_accepted boolean NOT NULL, body jsonb NOT NULL);"
	"CREATE INDEX ON posts (topic_id);"
	"CREATE UNIQUE INDEX ON posts (topic_id) WHERE is_accepted;"
	"ALTER TABLE topics ADD FOREIGN KEY (last_post_id) REFERENCES posts;"
	"CREATE TABLE votes (post_id bigint REFERENCES posts ON DELETE CASCADE, "
	"member_id bigint REFERENCES members, PRIMARY KEY (post_id, member_id));"
	"CREATE FUNCTION document(seed bigint) RETURNS jsonb LANGUAGE sql AS $$ "
	"SELECT jsonb_build_object('paragraphs', jsonb_agg(repeat(md5(seed || '.' || i), 5))) "
	"FROM generate_series(1, 8) i $$";

/* clang-format off */
static const char fill[] =
	"CREATE PROCEDURE fill(n_rows bigint) LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
	"BEGIN "
		"INSERT INTO members SELECT i, 'member' || i, NULL, 1, '{\"theme\": \"dark\"}' "
			"FROM generate_series(1, n_each) i; "
		"INSERT INTO topics SELECT i, i, 'Topic ' || i, NULL "
			"FROM generate_series(1, n_each) i; "
		"INSERT INTO posts SELECT i, i, NULL, i, false, document(i) "
			"FROM generate_series(1, n_each) i; "
		"UPDATE topics SET last_post_id = id; "
	"END $$";

static const char transact[] =
	"CREATE FUNCTION transact(n_rows bigint, side integer, n_sides integer) "
	"RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
		"base bigint := (side + 1) * " POST_RANGE "; "
		"author bigint := pick(n_each, side, n_sides); "
		"topic bigint := pick(n_each, side, n_sides); "
		"percent integer := pick(100, 0, 1); "
		"n integer := 4; "
		"post bigint; previous bigint; "
	"BEGIN "
		"SELECT greatest(max(id), base) + 1 INTO post FROM posts "
			"WHERE id < base + " POST_RANGE "; "
		"IF percent <= 10 THEN "
			"topic := post; "
			"INSERT INTO topics VALUES (topic, author, 'Topic ' || topic, NULL); "
			"n := n + 1; "
		"END IF; "
		"SELECT last_post_id INTO previous FROM topics WHERE id = topic; "
		"IF percent > 98 THEN "
			"UPDATE posts SET is_accepted = false WHERE topic_id = topic AND is_accepted; "
			"n := n + FOUND::integer; "
		"ELSIF percent > 88 THEN "
			"UPDATE posts SET body = document(-post) WHERE id = previous; "
			"n := n + 1; "
		"END IF; "
		"INSERT INTO posts VALUES (post, topic, previous, author, percent > 98, document(post)); "
		"UPDATE topics SET last_post_id = post WHERE id = topic; "
		"UPDATE members SET n_posts = n_posts + 1 WHERE id = author; "
		"INSERT INTO votes VALUES (coalesce(previous, post), author) ON CONFLICT DO NOTHING; "
		"RETURN n - (NOT FOUND)::integer; "
	"END $$";
/* clang-format on */

static const char *const scripts[] = {tables, fill, transact, NULL};

const struct workload workload_forum = {
	.name = "forum",
	.kind = SIDE_POSTGRES,
	.n_rows = 30000,
	.tables = {"members", "topics", "posts", "votes", WORKLOAD_MARKS},
	.scripts = scripts};
