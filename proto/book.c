#include "proto/book.h"

void book_edit_add(struct value_buf *edits, struct bytes key,
		   struct bytes value)
{
	value_buf_bytes(edits, key);
	value_buf_bytes(edits, value);
}

bool book_edit_next(struct bytes *edits, struct bytes *key, struct bytes *value)
{
	struct value_reader in = value_reader(*edits);

	if (edits->len == 0)
		return false;
	*key = value_read_bytes(&in);
	*value = value_read_bytes(&in);
	if (in.is_bad || key->len == 0 || key->len > BOOK_KEY_MAX)
		return false;
	*edits = (struct bytes){in.at, (size_t)(in.end - in.at)};
	return true;
}

bool book_edits_check(struct bytes edits)
{
	struct bytes key, value;

	while (book_edit_next(&edits, &key, &value))
		continue;
	return edits.len == 0;
}

void book_post_write(struct value_buf *buf, const struct book_post *post)
{
	value_buf_varint(buf, post->is_link ? 2 : post->is_payload);
	value_buf_bytes(buf, post->table);
	value_buf_put(buf, post->content.data, post->content.len);
}

bool book_post_read(struct bytes value, struct book_post *out)
{
	struct value_reader in = value_reader(value);
	const uint64_t kind = value_read_varint(&in);

	out->is_payload = kind == 1;
	out->is_link = kind == 2;
	out->table = value_read_bytes(&in);
	out->content = (struct bytes){in.at, (size_t)(in.end - in.at)};
	return !in.is_bad;
}
