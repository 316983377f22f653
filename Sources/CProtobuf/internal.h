// What the files of this target share.
#pragma once
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <string>

#include "martlet_protobuf.h"

namespace martlet {

// Thrown when the input is at fault. It never leaves this target.
struct Refusal {
    std::string reason;
};

enum class Form { canonical, normalized };

// The file as .proto source.
std::string source_of(const google::protobuf::FileDescriptor *file, Form form);

// The library's own check accepts everything in the child process, which runs before that check's constructor.
bool is_utf8(const std::string &bytes);

// The answer to a request of `martlet_protobuf_compile`. Only the child process may call this.
std::string compile(const std::string &request);

inline martlet_protobuf_output output_of(const std::string &text) {
    auto *bytes = new uint8_t[text.size()];
    std::copy(text.begin(), text.end(), bytes);
    return {bytes, text.size()};
}

}  // namespace martlet
