/* node/import: any input is rejected, or gives well-formed YAML and a finding
 * with a detail for each option. */
#include "replay.h"

#include <string.h>

#include "base/check.h"
#include "node/config/yaml_tree.h"
#include "node/import/import.h"

enum { ARENA_BYTES = 65536 };

static void check_result(const struct import_result *r)
{
	struct config_problems problems;
	struct yaml_tree tree;

	for (size_t i = 0; i < r->n_findings; i++)
		CHECK(r->findings[i].detail[0]);
	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(r->definition), &problems);
	/* Only a key longer than YAML allows, or a huge text, is not read. */
	CHECK(problems.n == 0 || strlen(r->definition) > 2048);
	CHECK(problems.n || tree.root->n == 3);
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
}

/* Form feeds separate the connector, the worker and the offsets. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct import_request request = {0};
	struct import_file *files[] = {&request.connector, &request.worker,
				       &request.offsets};
	struct import_result result;
	struct arena arena;
	struct err e = {0};

	for (size_t i = 0; i < 3 && len; i++) {
		const uint8_t *end = memchr(data, '\f', len);
		const size_t n = end ? (size_t)(end - data) + 1 : len;

		*files[i] =
			(struct import_file){"file", {data, end ? n - 1 : n}};
		data += n;
		len -= n;
	}
	if (!request.connector.name)
		return 0;
	arena_init(&arena, ARENA_BYTES);
	if (import_debezium(&request, &arena, &result, &e) == 0)
		check_result(&result);
	else
		CHECK(e.text[0]);
	arena_free(&arena);
	return 0;
}
