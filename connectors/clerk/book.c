#include "connectors/clerk/clerk.h"
