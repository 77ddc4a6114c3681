/* A field with `public`: its value may be private, and only another request can
 * tell. A value that is not shown to be public reads as NULL.
 *
 * Belongs to the thread of the remote. */
#ifndef CONNECTORS_HTTP_VISIBILITY_H
#define CONNECTORS_HTTP_VISIBILITY_H

#include "connectors/http/remote.h"

/* For a record that was just converted, and has such a value. One from a
 * listing gets an unchecked_field. One from `get` or from a write is left to
 * the functions below, and any other becomes NAMED. */
void visibility_defer(const struct remote_source *from,
		      struct service_record *r);
/* Checks the WHOLE records from `get`. One that cannot be checked becomes
 * UNASKED, also if an error is returned. */
int visibility_check(const struct remote *r, const struct service_call *call,
		     struct service_record *records, size_t n, struct err *e);
/* Checks w->record without a request, or makes it NAMED. */
void visibility_check_reply(const struct api_table *t, struct service_write *w);

#endif
