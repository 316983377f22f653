#include "martlet_simulation.h"

__thread struct martlet_simulated martlet_simulated_here;
