#include "tests/e2e/lake_files.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

#include <jansson.h>

#include "tests/unit/applicable.h"

enum { TEXT_BYTES = 4096, PATH_BYTES = 1024 };

/* Its folder has the lake, or a copy of it. */
static struct peer peer;

/* -- the ordeal of files --------------------------------------------------- */
static glob_t find_files(const char *pattern)
{
	char whole[PATH_BYTES];
	glob_t found = {0};

	snprintf(whole, sizeof whole, "%s/lake/%s", peer.dir.path, pattern);
	/* No other thread changes the environment.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	const int rc = glob(whole, 0, NULL, &found);

	assert_true(rc == 0 || rc == GLOB_NOMATCH);
	return found;
}

static int64_t number_of(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

/* The rows that they name, all of whose files have to be there. */
static int64_t follow_manifests(void)
{
	glob_t found = find_files("_manifest/*/*.json");
	int64_t n_rows = 0;

	for (size_t i = 0; i < found.gl_pathc; i++) {
		json_t *manifest = json_load_file(found.gl_pathv[i], 0, NULL);
		const json_t *files = json_object_get(manifest, "files");

		assert_non_null(files);
		/* A listing may miss one that is made meanwhile. */
		if (number_of(manifest, "manifest") != (int64_t)i + 1) {
			json_decref(manifest);
			break;
		}
		for (size_t j = 0; j < json_array_size(files); j++) {
			const json_t *file = json_array_get(files, j);
			char path[PATH_BYTES];
			struct stat st;

			snprintf(path, sizeof path, "%s/lake/%s", peer.dir.path,
				 json_string_value(
					 json_object_get(file, "path")));
			assert_int_equal(stat(path, &st), 0);
			assert_int_equal(st.st_size, number_of(file, "bytes"));
			n_rows += number_of(file, "rows");
		}
		assert_int_equal(n_rows, number_of(manifest, "sequence"));
		json_decref(manifest);
	}
	globfree(&found);
	return n_rows;
}

/* Counts the rows, and tells them if there is an ordeal. */
static int64_t glob_rows(struct ordeal *o)
{
	glob_t found = find_files("public.item/*/*.ndjson");
	int64_t n_rows = 0;

	for (size_t i = 0; i < found.gl_pathc; i++) {
		FILE *in = fopen(found.gl_pathv[i], "re");

		assert_non_null(in);
		for (char line[TEXT_BYTES]; fgets(line, sizeof line, in);
		     n_rows++) {
			json_t *row = json_loads(line, 0, NULL);
			const bool is_gone = strstr(line, "\"delete\"");

			assert_non_null(row);
			snprintf(line, sizeof line, "%lld",
				 (long long)number_of(row, "_synod_sequence"));
			if (o)
				ordeal_change(o, line, number_of(row, "id"),
					      is_gone ? 0
						      : number_of(row, "n"));
			json_decref(row);
		}
		fclose(in);
	}
	globfree(&found);
	return n_rows;
}

static void read_folder(void *ctx, struct ordeal *o)
{
	const int64_t n_named = follow_manifests();

	assert_true(glob_rows(o) >= n_named);
}

void test_ordeal_of_a_folder(void **state)
{
	char connection[TEXT_BYTES];

	peer_open(&peer, "sh");
	peer_run(&peer, "mkdir lake");
	snprintf(connection, sizeof connection,
		 "  b: {type: files, path: %s/lake, every: 50ms, partition: "
		 "date}\n",
		 peer.dir.path);

	ordeal_run(&(struct ordeal_spec){.connection = connection,
					 .read = read_folder});

	assert_int_equal(follow_manifests(), glob_rows(NULL));
	peer_close(&peer);
}

/* -- the ordeal of a bucket ------------------------------------------------ */
/* The offset of the filer's port (bench/servers/seaweedfs.sh). */
enum { FILER = 3 };

static void plan_with_key_that_only_reads(struct rig *r)
{
	char words[TEXT_BYTES];

	peer_write(
		&peer, "reader.yaml",
		"synod: 1\nconnections:\n%s  b: {type: files, path: "
		"'s3://lake/r', endpoint: 'http://127.0.0.1:%u', access_key: "
		"'secret://reader', secret_key: 'secret://key'}\n"
		"syncs:\n  pair: {from: a, to: b, tables: [public.item]}\n",
		r->a.yaml, peer.port);
	snprintf(words, sizeof words, "config plan -f %s/reader.yaml",
		 peer.dir.path);
	char *text = acts_synodctl(&r->stage, SYNODCTL_PATH, words).text;

	/* This key may only read, so any write would be refused. */
	assert_null(strstr(text, "HTTP 403"));
	assert_non_null(strstr(text, "each change is written to the files"));
	free(text);
}

static void give_keys(void *ctx, struct rig *r)
{
	for (unsigned i = 0; i < STAGE_NODES; i++)
		peer_run(&peer,
			 "umask 077 && cd %s && mkdir -p secrets && printf "
			 "tester >secrets/id && printf s3cret >secrets/key && "
			 "printf reader >secrets/reader",
			 fleet_data(r->stage.fleet, i));
	plan_with_key_that_only_reads(r);
}

/* What is new is copied to the folder, by another door than that of S3. */
static void read_bucket(void *ctx, struct ordeal *o)
{
	peer_run(&peer, "sh copy.sh");
	read_folder(ctx, o);
}

static void start_seaweed(void)
{
	const unsigned p = peer.port;

	peer_write(
		&peer, "copy.sh",
		"at='http://127.0.0.1:%u/buckets/lake/a%%20b'\n"
		"names() { curl -s -H 'Accept: application/json' "
		"\"$at/$1/?limit=100000\" | grep -o '\"FullPath\":\"[^\"]*' "
		"| sed 's,.*/,,'; }\n"
		"for top in _manifest public.item; do\n"
		" for in in $(names $top); do mkdir -p lake/$top/$in\n"
		"  for name in $(names $top/$in); do to=$top/$in/$name\n"
		"   [ -e lake/$to ] || curl -sf -o lake/$to $at/$to || exit\n"
		"done; done; done\n",
		p + FILER);
	peer_start(&peer, "%u", p);
	peer_run(&peer,
		 "mkdir lake && curl -sf --retry 30 --retry-all-errors "
		 "--retry-delay 1 -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -u "
		 "tester:s3cret http://127.0.0.1:%u/lake",
		 p);
}

void test_bucket_stands_the_ordeal(void **state)
{
	char connection[TEXT_BYTES];

	if (!getenv("SYNOD_S3"))
		not_applicable("SYNOD_S3 is not set");
	peer_open(&peer, BUILD_DIR "/seaweedfs/bin/weed");
	start_seaweed();
	snprintf(
		connection, sizeof connection,
		"  b: {type: files, path: 's3://lake/a b/', every: 200ms, "
		"partition: date, endpoint: 'http://127.0.0.1:%u', access_key: "
		"'secret://id', secret_key: 'secret://key'}\n",
		peer.port);

	ordeal_run(&(struct ordeal_spec){
		.connection = connection,
		.node_lines = "outbound: { allow: [127.0.0.1] }\n",
		.prepare = give_keys,
		.read = read_bucket});

	peer_run(&peer, "sh copy.sh");
	assert_int_equal(follow_manifests(), glob_rows(NULL));
	peer_close(&peer);
}
