// Both ends of the child process. Over a socket pair, the parent sends the limits and the request and ends its
// stream. The child sends one byte as soon as it runs within its limits, then a Header and the response.
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <system_error>

#include "child.h"
#include "internal.h"

namespace martlet {
namespace {

constexpr char child_name[] = "martlet-protobuf-parser";

struct Header {
    uint32_t is_compiled;
    uint32_t count;
};

struct Result {
    martlet_protobuf_outcome outcome;
    std::string text;
};

// The child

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
    case SIGTRAP:  // What a trap raises on arm64, where x86-64 raises SIGILL.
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
    const int error = spawn(child_name, sockets[1], child);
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
