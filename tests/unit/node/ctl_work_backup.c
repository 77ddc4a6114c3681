#include "ctl_work_backup.h"

#include "node/backup/archive.h"
#include "proto/codec.h"

void work_answer_backup(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__BackupResponse body;
	static _Thread_local Synod__Admin__Backup about;
	static _Thread_local uint8_t file[256];
	struct archive_writer writer;

	synod__admin__backup__init(&about);
	struct blob *head = archive_begin(&writer, &about, NULL);
	struct blob *end =
		archive_pack(&writer, ARCHIVE_END, (struct bytes){0});
	memcpy(file, head->data, head->len);
	memcpy(file + head->len, end->data, end->len);
	synod__admin__backup_response__init(&body);
	body.about = &about;
	body.data = (ProtobufCBinaryData){head->len + end->len, file};
	body.is_last = true;
	codec_wrap(&response->base, &body.base);
	blob_unref(head);
	blob_unref(end);
}
