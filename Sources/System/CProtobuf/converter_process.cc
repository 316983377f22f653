// Both ends of the process that converts messages for one thread of a broker. It serves one request after another, and
// ends with its socket. A request is a Request and its three strings; a response is a Response and the output.
#include <signal.h>
#include <sys/wait.h>

#include <cstring>
#include <map>
#include <memory>
#include <vector>

#include "child.h"
#include "internal.h"

namespace martlet {
namespace {

constexpr char child_name[] = "martlet-protobuf-converter";
// The times and the size of the response are those of one conversion.
constexpr martlet_protobuf_limits limits{2000, 10000, 256 << 20, 16 << 20};
// A child that has been given so many bytes of descriptors is replaced, which frees their types.
constexpr size_t maximum_file_bytes = 1 << 20;

struct Request {
    martlet_protobuf_direction direction;
    // Schemas are numbered from 0. The first request for one has its files.
    uint32_t schema;
    size_t file_bytes, type_bytes, input_bytes;
};

struct Response {
    uint32_t is_converted;
    uint32_t count;
};

bool receive(const Channel &channel, std::string &bytes, size_t count) {
    bytes.resize(count);
    return channel.receive(&bytes[0], count);
}

void serve() {
    Channel parent(STDIN_FILENO, 0);
    std::vector<martlet_protobuf_converter *> converters;
    Request request;
    while (recv(STDIN_FILENO, &request, sizeof request, MSG_WAITALL) == sizeof request) {
        parent.extend(limits.wall_milliseconds);
        std::string files, type, input;
        if (!limit_cpu(limits.cpu_milliseconds) || !receive(parent, files, request.file_bytes)) return;
        if (!receive(parent, type, request.type_bytes) || !receive(parent, input, request.input_bytes)) return;
        if (request.schema == converters.size()) converters.push_back(martlet_protobuf_converter_new(&files[0], files.size()));
        martlet_protobuf_output output;
        const bool is_converted = martlet_protobuf_convert(
            converters[request.schema], request.direction, type.c_str(), input.data(), input.size(), &output);
        const std::string text(output.bytes, output.bytes + output.count);
        martlet_protobuf_output_free(output);
        if (!parent.send_all(bytes_of(Response{is_converted, static_cast<uint32_t>(text.size())}) + text)) return;
    }
}

class Child {
public:
    static std::unique_ptr<Child> start() {
        int sockets[2];
        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) != 0) return nullptr;
        std::unique_ptr<Child> child(new Child(sockets[0]));
        pid_t process = 0;
        if (spawn(child_name, sockets[1], process) == 0) child->process_ = process;
        close(sockets[1]);
        return child;
    }

    ~Child() {
        if (process_ == 0) return;
        kill(process_, SIGKILL);
        while (waitpid(process_, nullptr, 0) < 0 && errno == EINTR) continue;
    }

    bool can_take(const std::string &files) const { return file_bytes_ < maximum_file_bytes || schemas_.count(files); }

    // Returns false if the child is of no more use.
    bool exchange(const Conversion &conversion, Response &response, std::string &output) {
        const std::string files = schemas_.count(conversion.files) ? "" : conversion.files;
        if (!files.empty()) schemas_.emplace(files, schemas_.size());
        file_bytes_ += files.size();
        const Request request{
            conversion.direction, schemas_[conversion.files], files.size(), conversion.type.size(), conversion.input.size()};
        channel_.extend(limits.wall_milliseconds);
        return channel_.send_all(bytes_of(request) + files + conversion.type + conversion.input) &&
               channel_.receive(&response, sizeof response) && response.count <= limits.response_bytes &&
               receive(channel_, output, response.count);
    }

private:
    explicit Child(int socket) : channel_(socket, 0) {}

    Channel channel_;
    pid_t process_ = 0;
    std::map<std::string, uint32_t> schemas_;
    size_t file_bytes_ = 0;
};

}  // namespace

bool convert_in_child(const Conversion &conversion, std::string &output) {
    static thread_local std::unique_ptr<Child> child;
    Response response{};
    // A child that was there before may have ended for a reason that is not this message.
    if (!child || !child->can_take(conversion.files) || !child->exchange(conversion, response, output)) {
        child = Child::start();
        if (child && !child->exchange(conversion, response, output)) child = nullptr;
    }
    if (child && !response.is_converted) throw Refusal{output};
    return child != nullptr;
}

}  // namespace martlet

void martlet_protobuf_convert_if_child(void) {
    if (strcmp(program_invocation_name, martlet::child_name) != 0) return;
    if (martlet::confine(martlet::limits)) martlet::serve();
    _exit(EXIT_SUCCESS);
}
