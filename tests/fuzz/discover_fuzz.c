/* Any response to a discovery gives a result whose texts are printable, and
 * YAML in which no name has added or ended a line. */
#include "replay.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/value/text.h"
#include "connectors/http/discover_inner.h"
#include "node/config/yaml_tree.h"
#include "proto/definition.pb-c.h"

static const char description[] =
	"{\"fields\":{\"f\":{\"call\":\"GET /f\",\"label\":\"label\","
	"\"column\":\"label\",\"custom\":\"custom\",\"type\":[\"kind\","
	"\"type\"],\"required\":\"a and b or c = 1\",\"read_only\":\"fixed\","
	"\"references\":\"to\",\"values\":{\"rows\":\"values\"}}},"
	"\"types\":{\"s\":\"text\",\"o\":{\"path\":\"x[id={name}].v\","
	"\"clear\":{\"{name}\":null}}},\"table\":{\"key\":{\"field\":\"k\"},"
	"\"fields\":{\"k\":\"text\"}}}";

static void refuse(void *ctx, const struct connector_problem *p)
{
	CHECK(false);
}

static void check_text(const char *text)
{
	CHECK(!text || text_is_utf8(bytes_of_text(text)));
	for (const char *at = text; at && *at; at++)
		CHECK((unsigned char)*at >= ' ');
}

/* The line is a comment, or the only member of a mapping. */
static void check_line(const struct discovery_item *item)
{
	const char *line = item->yaml + strspn(item->yaml, " ");
	struct config_problems problems;
	struct yaml_tree tree;

	CHECK(strchr(line, '\n') == line + strlen(line) - 1);
	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(line), &problems);
	if (line[0] != '#') {
		CHECK(problems.n == 0 && tree.root->kind == TREE_MAPPING);
		CHECK(strcmp(tree.root->first->text, item->column) == 0);
		CHECK(!tree.root->first->next);
	}
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static char name[] = "api";
	const Synod__Definition__Connection connection = {.name = name};
	const struct connector_target target = {.connection = &connection};
	const struct connector_problems problems = {.add = refuse};
	struct arena arena;
	struct discovery out = {.arena = &arena, .is_new = true};
	struct discover d = {
		.target = &target, .table = "t", .object = "t", .out = &out};

	arena_init(&arena, 16384);
	struct connector_tree *tree = connector_tree_add(NULL, "", &arena);

	CHECK(connector_tree_read(tree, bytes_of_text(description), &arena));
	discover_read(&(struct api_reader){&arena, &problems, false}, tree,
		      &d.plan);
	d.list = (struct discover_list){.plan = &d.plan, .arena = &arena};
	(void)discover_decode(&d.list, d.plan.sources,
			      (struct bytes){data, len});
	discover_declare_fields(&d);
	for (size_t i = 0; i < d.list.n; i++) {
		const struct discovery_item *item = &d.list.found[i].item;

		check_text(item->name);
		check_text(item->label);
		check_text(item->column);
		check_text(item->native);
		check_text(item->references);
		for (size_t k = 0; k < item->n_values; k++)
			check_text(item->values[k]);
		if (item->yaml)
			check_line(item);
	}
	free(d.list.found);
	arena_free(&arena);
	return 0;
}
