// What the files of this target share.
#pragma once
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <map>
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

// Source of the same meaning that the library's parser takes; see rewriting.cc.
std::string rewritten_for_library(const std::string &source);

// Renames the fields that the library would refuse for their similar names, and undoes that; see similar_names.cc.
void mark_similar_names(google::protobuf::FileDescriptorProto &file);
void remove_marks(google::protobuf::FileDescriptorProto &file);
std::string without_marks(const std::string &text);

// The files that every schema may import, by name: FileDescriptorProtos in base64.
std::map<std::string, std::string> built_in_texts();

// The response to a request of `martlet_protobuf_compile`. Only the child process may call this.
std::string compile(const std::string &request);

inline martlet_protobuf_output output_of(const std::string &text) {
    auto *bytes = new uint8_t[text.size()];
    std::copy(text.begin(), text.end(), bytes);
    return {bytes, text.size()};
}

struct Conversion {
    const std::string &files;
    martlet_protobuf_direction direction;
    std::string type, input;
};

// Returns false if the process cannot be started, fails, or exceeds its limits. Throws a Refusal as the library gives it.
bool convert_in_child(const Conversion &conversion, std::string &output);

}  // namespace martlet
