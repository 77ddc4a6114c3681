/* synod-man PAGE DATE: a page of the manual on stdout; runs in the build. */
#include <stdio.h>

#include "node/ctl/command.h"

int main(int argc, char **argv)
{
	if (argc != 3 || !man_page(argv[1], argv[2], stdout)) {
		fputs("Usage: synod-man PAGE DATE\n", stderr);
		return EXIT_USAGE;
	}
	return fflush(stdout) == 0 && !ferror(stdout) ? EXIT_DONE : EXIT_FAILED;
}
