#include "connectors/mysql/greeting.h"

#include "connectors/mysql/binlog_decode.h"

enum {
	GREETING_PROTOCOL = 10,
	GREETING_SALT_BYTES = 8,
	GREETING_TLS = 0x0800,
};

bool my_greeting_lacks_tls(struct bytes packet)
{
	struct cursor c = cursor_of(packet);

	cursor_take(&c, 4); /* its length and number */
	uint64_t protocol = cursor_little(&c, 1);
	if (!c.is_bad && protocol != GREETING_PROTOCOL)
		return false;
	while (cursor_little(&c, 1) != 0 && !c.is_bad)
		; /* the version */
	cursor_take(&c, 4 + GREETING_SALT_BYTES + 1);
	uint64_t flags = cursor_little(&c, 2);
	return c.is_bad || !(flags & GREETING_TLS);
}
