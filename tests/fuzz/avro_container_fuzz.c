/* An Avro container file, as Iceberg's manifests are. Every value must lie
 * within the block from which it was decoded. */
#include "replay.h"

#include "base/check.h"
#include "base/digest.h"
#include "connectors/iceberg/container.h"

static void touch_datum(const struct ice_datum *d, uint64_t *sum)
{
	CHECK(d->bytes.len <= d->encoded.len);
	*sum += digest64(d->encoded.data, d->encoded.len);
	for (size_t i = 0; i < d->n; i++)
		touch_datum(&d->items[i], sum);
}

static int take_record(void *ctx, const struct ice_datum *record, struct err *e)
{
	touch_datum(record, ctx);
	touch_datum(ice_datum_field(record, "counts"), ctx);
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint64_t sum = 0;
	const int rc = ice_container_read(
		(struct bytes){data, len},
		&(struct ice_record_sink){&sum, take_record}, NULL);

	CHECK(rc == 0 || rc == ERR_CORRUPT);
	return 0;
}
