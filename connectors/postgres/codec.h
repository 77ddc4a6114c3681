/* The value codec of connectors/interface/sql_codec.h. */
#ifndef CONNECTORS_POSTGRES_CODEC_H
#define CONNECTORS_POSTGRES_CODEC_H

#include "connectors/interface/sql_codec.h"

extern const struct sql_codec pg_codec;

#endif
