/* Redact: what may stand in a bundle. Everything here is a list of what is
 * allowed, so that a field or label that is added elsewhere stays out until
 * somebody has thought about it. Pure. */
#ifndef NODE_CTL_REDACT_H
#define NODE_CTL_REDACT_H

#include <jansson.h>
#include <stdio.h>

#include "proto/admin.pb-c.h"

/* In a message that was unpacked: each text that is not allowed becomes
 * "(withheld)", so that what is made of it has none either. */
void redact_message(ProtobufCMessage *m);
/* Its numbers and allowed texts. Of bytes, and of a message that is not in the
 * list, there is nothing but that word. */
json_t *redact_json(const ProtobufCMessage *m);
/* The samples whose labels are all allowed. Cuts text into lines. */
void redact_metrics(char *text, FILE *out);

#endif
