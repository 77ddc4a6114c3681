/* What Redis answers: a whole answer can be read item by item to the same end,
 * and is incomplete without its last byte. */
#include "replay.h"

#include "base/check.h"
#include "connectors/redis/resp_decode.h"

static void read_items(struct bytes answer)
{
	const uint8_t *end = answer.data + answer.len;
	struct resp_item item;
	uint64_t number;

	for (uint64_t n_left = 1; n_left; n_left--) {
		CHECK(resp_decode(&answer, &item) == 1);
		if (item.kind == RESP_LIST)
			n_left += item.n;
		if (item.kind != RESP_TEXT && item.kind != RESP_ERROR)
			continue;
		CHECK(item.text.len == 0 ||
		      item.text.data + item.text.len <= end);
		(void)resp_decode_number(item.text, &number);
	}
	CHECK(answer.len == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct bytes rest = {data, len};

	for (struct bytes from = rest; resp_decode_whole(&rest) == 1;
	     from = rest) {
		CHECK(rest.len < from.len);
		struct bytes cut = {from.data, from.len - rest.len - 1};

		read_items((struct bytes){cut.data, cut.len + 1});
		CHECK(resp_decode_whole(&cut) == 0);
	}
	return 0;
}
