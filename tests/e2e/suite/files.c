/* The adapters of files: a folder, and a bucket in SeaweedFS. */
#include <stdio.h>

#include "tests/e2e/api_rig.h"
#include "tests/e2e/suite/suite.h"

/* -- a folder -------------------------------------------------------------- */
static void prepare_folder(struct suite *s)
{
	peer_open(&s->peer, "sh");
}

static void open_folder(struct suite *s)
{
	peer_run(&s->peer, "mkdir lake%s", s->is_source ? " lake/item" : "");
	suite_connect(s, "{ type: files, path: %s/lake, %s }", s->peer.dir.path,
		      s->is_source ? "settle: 100ms"
				   : "every: 100ms, partition: date");
}

/* In many small files, as a program leaves them that exports often. */
static void write_files(struct suite *s, int first, int last)
{
	enum { FILE_RECORDS = 25 };
	char path[SUITE_TEXT_BYTES];

	for (int ref = first; ref <= last;) {
		(void)snprintf(path, sizeof path, "%s/lake/item/%08d.ndjson",
			       s->peer.dir.path, ref);
		FILE *out = fopen(path, "we");

		assert_non_null(out);
		for (int i = 0; i < FILE_RECORDS && ref <= last; i++, ref++)
			(void)fprintf(out, SUITE_RECORD "\n", ref,
				      SUITE_FACTOR * ref);
		assert_int_equal(fclose(out), 0);
	}
}

static void read_folder(struct suite *s)
{
	peer_run(&s->peer,
		 "cat lake/item/*/*.ndjson >seen 2>/dev/null || true");
	suite_see_file(s, "seen");
}

const struct suite_adapter suite_files = {
	.name = "files",
	.type = "files",
	.has_no_limits = true,
	.prepare = prepare_folder,
	.open = open_folder,
	.put = write_files,
	.read = read_folder,
};

/* -- a bucket -------------------------------------------------------------- */
#define CURL_S3 "curl -sf --aws-sigv4 aws:amz:us-east-1:s3 -u tester:s3cret "

static void prepare_bucket(struct suite *s)
{
	peer_open(&s->peer, BUILD_DIR "/seaweedfs/bin/weed");
}

static void open_bucket(struct suite *s)
{
	const unsigned p = s->peer.port;

	peer_start(&s->peer, "%u %s", p,
		   s->is_tight ? "-master.volumeSizeLimitMB=1 -filer.maxMB=1 "
				 "-volume.fileSizeLimitMB=1"
			       : "");
	/* It makes buckets some seconds before it can store an object. */
	peer_run(&s->peer,
		 CURL_S3
		 "--retry 60 --retry-all-errors --retry-delay 1 -X PUT "
		 "http://127.0.0.1:%u/lake; " CURL_S3
		 "--retry 60 --retry-all-errors --retry-delay 1 -T s3.json "
		 "http://127.0.0.1:%u/lake/probe",
		 p, p);
	api_rig_give_secret(&s->rig.stage, "id", "tester");
	api_rig_give_secret(&s->rig.stage, "key", "s3cret");
	suite_connect(s,
		      "{ type: files, path: 's3://lake/out', every: 200ms, "
		      "endpoint: 'http://127.0.0.1:%u', "
		      "access_key: secret://id, secret_key: secret://key }",
		      p);
}

/* Objects never change, so each is fetched once. */
static void read_bucket(struct suite *s)
{
	peer_run(&s->peer,
		 "at=http://127.0.0.1:%u/lake; mkdir -p got; for key in "
		 "$(" CURL_S3 "$at | grep -o '<Key>out/item/[^<]*ndjson' | "
		 "cut -c6-); do to=got/${key##*/}; [ -e $to ] || " CURL_S3
		 "-o $to $at/$key || rm -f $to; done; "
		 "cat got/* >seen 2>/dev/null || true",
		 s->peer.port);
	suite_see_file(s, "seen");
}

const struct suite_adapter suite_s3 = {
	.name = "s3",
	.type = "files",
	.prepare = prepare_bucket,
	.open = open_bucket,
	.read = read_bucket,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};
