#include "connectors/http/remote.h"
