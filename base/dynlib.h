/* Load order of optional libraries. A process has only one libstdc++: that of
 * the first library that needs it. A library that the user has installed may
 * come with a newer one than the system's, so it must be loaded first.
 *
 * Any thread. */
#ifndef BASE_DYNLIB_H
#define BASE_DYNLIB_H

/* Registers a user's library without loading it. */
void dynlib_prefer(const char *path);
/* dlopen for a system library that depends on libstdc++. */
void *dynlib_open(const char *name);

#endif
