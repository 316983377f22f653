#include "child.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>

namespace martlet {

// The limit is relative because a sanitizer reserves terabytes of address space at the start.
static bool limit_memory(uint32_t additional_bytes) {
    char pages[32] = {};
    const int file = open("/proc/self/statm", O_RDONLY);
    rlimit limit;
    if (file < 0 || read(file, pages, sizeof pages - 1) <= 0 || getrlimit(RLIMIT_AS, &limit) != 0) return false;
    close(file);
    const rlim_t wanted = strtoull(pages, nullptr, 10) * getpagesize() + additional_bytes;
    limit.rlim_cur = limit.rlim_max = std::min(limit.rlim_cur, wanted);
    std::set_new_handler([] { _exit(exit_out_of_memory); });
    return setrlimit(RLIMIT_AS, &limit) == 0;
}

bool limit_cpu(uint32_t milliseconds) {
    const itimerval cpu{{}, {milliseconds / 1000, milliseconds % 1000 * 1000}};
    return setitimer(ITIMER_PROF, &cpu, nullptr) == 0;
}

bool confine(const martlet_protobuf_limits &limits) {
    // Unlike RLIMIT_CORE, PR_SET_DUMPABLE also holds where core dumps are piped to a program.
    return limit_memory(limits.memory_bytes) && prctl(PR_SET_DUMPABLE, 0) == 0 && limit_cpu(limits.cpu_milliseconds);
}

int spawn(const char *name, int socket, pid_t &child) {
    sigset_t all, none;
    sigfillset(&all);
    sigemptyset(&none);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);

    // The rest of the environment may hold secrets, or ask for a report of each crash.
    const char *libraries = getenv("LD_LIBRARY_PATH");
    std::string variable = std::string("LD_LIBRARY_PATH=") + (libraries ? libraries : "");
    char *environment[] = {libraries ? &variable[0] : nullptr, nullptr};
    char *arguments[] = {const_cast<char *>(name), nullptr};

    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_adddup2(&actions, socket, STDIN_FILENO);
    if (!error) error = posix_spawn_file_actions_addclosefrom_np(&actions, STDOUT_FILENO);
    if (!error) error = posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    if (!error) error = posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO);
    if (!error) error = posix_spawn(&child, "/proc/self/exe", &actions, &attributes, arguments, environment);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

}  // namespace martlet
