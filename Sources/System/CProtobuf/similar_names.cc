// libprotobuf 3.21 refuses a proto3 message with two fields whose names differ only in case and underscores, such as
// `username` and `user_name`. Since version 22 only equal JSON names are refused. So the library gets such fields
// with a mark behind their names, and the mark is removed from everything that it returns.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/stubs/strutil.h>

#include "spelling.h"

namespace martlet {
namespace {

using namespace google::protobuf;
using std::string;

// Digits, so that it stays the same in the names that are derived from a field's.
constexpr char mark[] = "7305948162730594816209";

string folded(string name) {
    LowerString(&name);
    return StringReplace(name, "_", "", true);
}

bool is_true_in_source(const MessageOptions &options, const string &name) {
    for (const auto &option : options.uninterpreted_option()) {
        if (option.name_size() == 1 && option.name(0).name_part() == name) return option.identifier_value() == "true";
    }
    return false;
}

bool allows_equal_json_names(const MessageOptions &options) {
    if (is_true_in_source(options, "deprecated_legacy_json_field_conflicts")) return true;
    // The same option in a descriptor; the library does not know it.
    const UnknownFieldSet &unknown = options.unknown_fields();
    for (int index = 0; index < unknown.field_count(); index++) {
        const UnknownField &field = unknown.field(index);
        if (field.number() == 11 && field.type() == UnknownField::TYPE_VARINT) return field.varint() != 0;
    }
    return false;
}

// The names that no field may have. A field with one of them stays as it is, so that the library finds the fault.
std::set<string> taken_names(const DescriptorProto &message) {
    std::set<string> names(message.reserved_name().begin(), message.reserved_name().end());
    for (const auto &type : message.nested_type()) names.insert(type.name());
    for (const auto &oneof : message.oneof_decl()) names.insert(oneof.name());
    for (const auto &extension : message.extension()) names.insert(extension.name());
    for (const auto &type : message.enum_type()) {
        names.insert(type.name());
        for (const auto &value : type.value()) names.insert(value.name());
    }
    return names;
}

// The entry of a map has to be named after its field.
void mark_map_entry(DescriptorProto &message, FieldDescriptorProto &field, const string &marks) {
    string name = default_json_name("_" + field.name()) + "Entry";
    const string &type = field.type_name();
    if (type != name && !HasSuffixString(type, "." + name)) return;
    for (auto &entry : *message.mutable_nested_type()) {
        if (entry.name() != name) continue;
        if (!entry.options().map_entry() && !is_true_in_source(entry.options(), "map_entry")) continue;
        entry.mutable_name()->insert(name.size() - strlen("Entry"), marks);
        field.mutable_type_name()->insert(type.size() - strlen("Entry"), marks);
    }
}

void mark_fields(DescriptorProto &message) {
    for (auto &nested : *message.mutable_nested_type()) mark_fields(nested);
    std::set<string> taken = taken_names(message), json_names;
    std::map<string, string> next_marks;
    const bool allows_equal = allows_equal_json_names(message.options());
    for (auto &field : *message.mutable_field()) {
        const string json_name = default_json_name(field.name());
        const bool has_own_json_name = json_names.insert(json_name).second;
        if (!taken.insert(field.name()).second || (!has_own_json_name && !allows_equal)) continue;
        string &marks = next_marks[folded(field.name())];
        if (!marks.empty()) {
            if (field.json_name() == json_name) field.clear_json_name();
            mark_map_entry(message, field, marks);
            field.mutable_name()->append(marks);
        }
        marks += mark;
    }
}

void unmark_fields(DescriptorProto &message) {
    message.set_name(without_marks(message.name()));
    for (auto &nested : *message.mutable_nested_type()) unmark_fields(nested);
    for (auto &field : *message.mutable_field()) {
        field.set_name(without_marks(field.name()));
        if (field.has_type_name()) field.set_type_name(without_marks(field.type_name()));
    }
}

}  // namespace

void mark_similar_names(FileDescriptorProto &file) {
    if (file.syntax() != "proto3") return;
    for (auto &message : *file.mutable_message_type()) mark_fields(message);
}

void remove_marks(FileDescriptorProto &file) {
    for (auto &message : *file.mutable_message_type()) unmark_fields(message);
}

string without_marks(const string &text) { return StringReplace(text, mark, "", true); }

}  // namespace martlet
