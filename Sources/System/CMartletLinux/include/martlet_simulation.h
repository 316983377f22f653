/* The clocks, which a simulation sets for the thread that steps it. */
#pragma once
#include <stdint.h>
#include <time.h>

/* What a simulation gives to its thread. On every other thread all is 0. */
struct martlet_simulated {
    int64_t monotonic_ns;
    int64_t wall_ns;
    void *simulation;
};

extern __thread struct martlet_simulated martlet_simulated_here __attribute__((tls_model("initial-exec")));

/* The simulation that runs code on this thread, or 0. */
static inline void *martlet_simulation(void) { return martlet_simulated_here.simulation; }

static inline void martlet_set_simulation(void *simulation, int64_t monotonic_ns, int64_t wall_ns) {
    martlet_simulated_here = (struct martlet_simulated){monotonic_ns, wall_ns, simulation};
}

static inline int64_t martlet_clock_ns(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

/* Nanoseconds of the clock that never goes back. */
static inline int64_t martlet_monotonic_ns(void) {
    int64_t simulated = martlet_simulated_here.monotonic_ns;
    return simulated ? simulated : martlet_clock_ns(CLOCK_MONOTONIC);
}

/* Nanoseconds since 1970. */
static inline int64_t martlet_wall_ns(void) {
    int64_t simulated = martlet_simulated_here.wall_ns;
    return simulated ? simulated : martlet_clock_ns(CLOCK_REALTIME);
}
