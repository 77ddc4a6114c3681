#include "connectors/http/api_draft.h"

void api_vet(const struct connector_tree *options, struct arena *arena,
	     const struct connector_problems *problems)
{
	struct api_reader r = {arena, problems, true};
	struct api api;

	api_read_tree(&r, options, &api);
}
