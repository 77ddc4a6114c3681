/* A command around its body. It lives as long as the block that names it:
 *
 *	rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &letter));
 */
#ifndef TESTS_UNIT_CORE_COMMANDS_H
#define TESTS_UNIT_CORE_COMMANDS_H

#include "cluster/core/control/command.h"

#define COMMAND(KIND, member, body)                                            \
	(&(Synod__Command__Command){                                           \
		PROTOBUF_C_MESSAGE_INIT(&synod__command__command__descriptor), \
		.body_case = SYNOD__COMMAND__COMMAND__BODY_##KIND,             \
		.member = (body)})

#endif
