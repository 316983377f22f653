// How names, literals and options are written in .proto source.
#pragma once
#include <google/protobuf/dynamic_message.h>

#include "internal.h"

namespace martlet {

using Strings = std::vector<std::string>;

// For the normalized form, sorts the elements by their keys. Those with equal keys keep their order.
template <typename Element, typename Key>
std::vector<Element> ordered(Form form, std::vector<Element> elements, Key key) {
    if (form == Form::canonical) return elements;
    std::multimap<decltype(key(elements[0])), Element> sorted;
    for (const Element &element : elements) sorted.emplace(key(element), element);
    std::transform(sorted.begin(), sorted.end(), elements.begin(), [](auto &entry) { return entry.second; });
    return elements;
}

// The name of a field in JSON, unless it has the option `json_name`.
std::string default_json_name(const std::string &name);

// A string literal.
std::string quoted(const std::string &bytes);

// The lines with two spaces in front of each that is not empty.
std::string indented(const std::string &lines);

// Options as they follow a field: nothing, or a space and a list in brackets.
std::string bracketed(const Strings &options);

// The settings of a field that look like options but are none: `default` and `json_name`.
Strings pseudo_options(const google::protobuf::FieldDescriptor *field);

class Spelling {
public:
    Spelling(const google::protobuf::FileDescriptor *file, Form form)
        : file_(file), form_(form), factory_(file->pool()) {}

    // The shortest name that means `target` within `scope`. A name from another package keeps its package.
    template <typename Target> std::string name(const Target *target, const std::string &scope) const {
        return shortened(target->full_name(), target->file()->package(), scope);
    }

    // Each option as `name = value`.
    Strings options(const google::protobuf::Message &options, const std::string &scope);

private:
    std::string shortened(const std::string &full_name, const std::string &package, const std::string &scope) const;
    std::string resolved(const std::string &name, std::string scope) const;

    const google::protobuf::FileDescriptor *const file_;
    const Form form_;
    google::protobuf::DynamicMessageFactory factory_;
};

}  // namespace martlet
