// Both ends of the child process. Over a socket pair, the parent sends the limits and the request and ends its
// stream. The child sends one byte as soon as it runs within its limits, then a Header and the response.
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <system_error>

#include "internal.h"

namespace martlet {
namespace {

using Clock = std::chrono::steady_clock;

constexpr char child_name[] = "martlet-protobuf-parser";
constexpr int exit_out_of_memory = 3;

struct Header {
    uint32_t is_compiled;
    uint32_t count;
};

struct Result {
    martlet_protobuf_outcome outcome;
    std::string text;
};

template <typename Value> std::string bytes_of(const Value &value) {
    return std::string(reinterpret_cast<const char *>(&value), sizeof value);
}

// One end of the socket pair. Its methods return false if the deadline passes.
class Channel {
public:
    Channel(int socket, uint32_t milliseconds)
        : socket_(socket), deadline_(Clock::now() + std::chrono::milliseconds(milliseconds)) {}
    Channel(const Channel &) = delete;
    ~Channel() { close(socket_); }

    // Stops early if the other end is closed.
    bool send_all(const std::string &bytes) const {
        for (size_t sent = 0; sent < bytes.size();) {
            if (!wait_for(POLLOUT)) return false;
            const ssize_t count = send(socket_, &bytes[sent], bytes.size() - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
            if (count < 0 && errno != EAGAIN) break;
            if (count > 0) sent += count;
        }
        return true;
    }

    // Reads to the end of the stream. Also returns false if that is more than `limit` bytes away.
    bool receive_all(std::string &bytes, size_t limit) const {
        char chunk[16384];
        while (bytes.size() <= limit && wait_for(POLLIN)) {
            const ssize_t count = recv(socket_, chunk, sizeof chunk, MSG_DONTWAIT);
            if (count == 0 || (count < 0 && errno != EAGAIN)) return true;
            if (count > 0) bytes.append(chunk, count);
        }
        return false;
    }

private:
    bool wait_for(short events) const {
        for (;;) {
            const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline_ - Clock::now()).count();
            if (left <= 0) return false;
            pollfd wanted{socket_, events, 0};
            if (poll(&wanted, 1, static_cast<int>(std::min<int64_t>(left, INT32_MAX))) > 0) return true;
        }
    }

    const int socket_;
    const Clock::time_point deadline_;
};

// The child

// The limit is relative because a sanitizer reserves terabytes of address space at the start.
bool limit_memory(uint32_t additional_bytes) {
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

bool confine(const martlet_protobuf_limits &limits) {
    const itimerval cpu{{}, {limits.cpu_milliseconds / 1000, limits.cpu_milliseconds % 1000 * 1000}};
    // Unlike RLIMIT_CORE, PR_SET_DUMPABLE also holds where core dumps are piped to a program.
    return limit_memory(limits.memory_bytes) && prctl(PR_SET_DUMPABLE, 0) == 0 &&
           setitimer(ITIMER_PROF, &cpu, nullptr) == 0;
}

bool serve() {
    martlet_protobuf_limits limits;
    if (recv(STDIN_FILENO, &limits, sizeof limits, MSG_WAITALL) != sizeof limits || !confine(limits)) return false;
    const Channel parent(STDIN_FILENO, limits.wall_milliseconds);
    std::string request, response;
    if (!parent.send_all("+") || !parent.receive_all(request, SIZE_MAX)) return false;
    bool is_compiled = true;
    try {
        response = compile(request);
    } catch (const Refusal &refusal) {
        is_compiled = false;
        response = refusal.reason.substr(0, 2000);
    }
    return parent.send_all(bytes_of(Header{is_compiled, static_cast<uint32_t>(response.size())}) + response);
}

// glibc gives constructors the arguments of main. This one runs after libprotobuf has registered its descriptors
// (priorities 101 and 102), and before the ordinary constructors of whatever program this is.
__attribute__((constructor(200))) void serve_if_child(int count, char **arguments) {
    if (count == 1 && strcmp(arguments[0], child_name) == 0) _exit(serve() ? EXIT_SUCCESS : EXIT_FAILURE);
}

// The parent

// Returns 0 or an error number.
int spawn(int socket, pid_t &child) {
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
    char *arguments[] = {const_cast<char *>(child_name), nullptr};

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

Result not_started(const std::string &reason) {
    return {MARTLET_PROTOBUF_UNAVAILABLE, "the process that parses Protobuf schemas did not start: " + reason};
}

Result too_expensive(uint32_t limit, const char *unit) {
    return {MARTLET_PROTOBUF_REFUSED, "parsing the schema takes more than " + std::to_string(limit) + " " + unit};
}

// Why a child that had started gave no response.
Result failure_of(int status, const martlet_protobuf_limits &limits) {
    if (WIFEXITED(status) && WEXITSTATUS(status) == exit_out_of_memory) {
        return too_expensive(limits.memory_bytes, "bytes of memory");
    }
    switch (WIFSIGNALED(status) ? WTERMSIG(status) : 0) {
    case SIGPROF: return too_expensive(limits.cpu_milliseconds, "ms of processor time");
    case SIGABRT:
    case SIGBUS:
    case SIGFPE:
    case SIGILL:
    case SIGSEGV: return {MARTLET_PROTOBUF_REFUSED, "the Protobuf parser failed on this schema"};
    default: return {MARTLET_PROTOBUF_UNAVAILABLE, "the Protobuf parser was stopped, or got no memory"};
    }
}

Result compile_in_child(const std::string &request, const martlet_protobuf_limits &limits) {
    int sockets[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) != 0) {
        return not_started(std::generic_category().message(errno));
    }
    const Channel channel(sockets[0], limits.wall_milliseconds);
    pid_t child = 0;
    const int error = spawn(sockets[1], child);
    close(sockets[1]);
    if (error) return not_started(std::generic_category().message(error));

    std::string received;
    const bool is_sent = channel.send_all(bytes_of(limits) + request);
    shutdown(sockets[0], SHUT_WR);
    const bool has_ended = is_sent && channel.receive_all(received, limits.response_bytes);
    if (!has_ended) kill(child, SIGKILL);
    // A program that ignores SIGCHLD gets no status, so success must not depend on it.
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;

    if (received.size() > limits.response_bytes) return too_expensive(limits.response_bytes, "bytes for the result");
    if (!has_ended) {
        const std::string limit = std::to_string(limits.wall_milliseconds);
        return {MARTLET_PROTOBUF_UNAVAILABLE, "the Protobuf parser did not respond within " + limit + " ms"};
    }
    if (received.empty()) return not_started("it could not be loaded, or could not set its limits");
    Header header{};
    received.copy(reinterpret_cast<char *>(&header), sizeof header, 1);
    if (received.size() != 1 + sizeof header + header.count) return failure_of(status, limits);
    const auto outcome = header.is_compiled ? MARTLET_PROTOBUF_COMPILED : MARTLET_PROTOBUF_REFUSED;
    return {outcome, received.substr(1 + sizeof header)};
}

}  // namespace
}  // namespace martlet

martlet_protobuf_outcome martlet_protobuf_compile(
    const void *request, size_t count, martlet_protobuf_limits limits, martlet_protobuf_output *output) {
    const auto result = martlet::compile_in_child(std::string(static_cast<const char *>(request), count), limits);
    *output = martlet::output_of(result.text);
    return result.outcome;
}

void martlet_protobuf_output_free(martlet_protobuf_output output) { delete[] output.bytes; }
