/* Columns of the table "items", for lists of struct fake_column. */
#ifndef TESTS_UNIT_NODE_DEFINE_ITEMS_H
#define TESTS_UNIT_NODE_DEFINE_ITEMS_H

#include "define_fake.h"

#define SKU(side)                                                        \
	{                                                                \
		side, "items", "sku", "TEXT", VALUE_TEXT, .is_key = true \
	}
#define NUMBER(side, name)                                   \
	{                                                    \
		side, "items", name, "INTEGER", VALUE_INT64, \
			.is_nullable = true                  \
	}
#define TEXT(side, name)                                                     \
	{                                                                    \
		side, "items", name, "TEXT", VALUE_TEXT, .is_nullable = true \
	}
#define END                   \
	{                     \
		.table = NULL \
	}

#endif
