// Starting and limiting a child process, and talking to it.
#pragma once
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <string>

#include "martlet_protobuf.h"

namespace martlet {

using Clock = std::chrono::steady_clock;

constexpr int exit_out_of_memory = 3;

// Starts this program under another name, with the socket as its standard input. Returns 0 or an error number.
int spawn(const char *name, int socket, pid_t &child);

// For the child.
bool confine(const martlet_protobuf_limits &limits);

// Ends the process after so much more processor time.
bool limit_cpu(uint32_t milliseconds);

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

    void extend(uint32_t milliseconds) { deadline_ = Clock::now() + std::chrono::milliseconds(milliseconds); }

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

    // Also returns false if the stream ends first.
    bool receive(void *bytes, size_t size) const {
        for (size_t received = 0; received < size;) {
            const ssize_t count = recv(socket_, static_cast<char *>(bytes) + received, size - received, MSG_DONTWAIT);
            if (count == 0 || (count < 0 && (errno != EAGAIN || !wait_for(POLLIN)))) return false;
            if (count > 0) received += count;
        }
        return true;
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
    Clock::time_point deadline_;
};

}  // namespace martlet
