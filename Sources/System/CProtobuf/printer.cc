// Writes a linked file as source. The library's DebugString does not do: it changes the message indexes of files with
// maps or groups, and its text depends on whether a descriptor spells out default JSON names.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/stubs/strutil.h>

#include "spelling.h"

namespace martlet {
namespace {

using namespace google::protobuf;
using std::string;
using Fields = std::vector<const FieldDescriptor *>;

// The source of the declarations that give a scope its messages, by message index. A group is such a declaration,
// and so is a oneof with groups.
using MessageDeclarations = std::map<int, string>;

template <typename Owner, typename Element>
std::vector<Element> all(const Owner *owner, Element (Owner::*element)(int) const, int count) {
    std::vector<Element> elements;
    for (int index = 0; index < count; index++) elements.push_back((owner->*element)(index));
    return elements;
}

string paragraphs(Strings parts) {
    parts.erase(std::remove(parts.begin(), parts.end(), ""), parts.end());
    return Join(parts, "\n");
}

string block(const string &head, const string &body) {
    return head + (body.empty() ? " {}\n" : " {\n" + indented(body) + "}\n");
}

string range(int first, int last, int maximum) {
    if (first == last) return StrCat(first);
    return StrCat(first, " to ", last == maximum ? "max" : StrCat(last));
}

bool is_group(const FieldDescriptor *field) { return field->type() == FieldDescriptor::TYPE_GROUP; }

// Source declares a group's field and message together. A descriptor that was made by hand may not.
void check_group(const FieldDescriptor *field) {
    const Descriptor *type = field->message_type();
    const Descriptor *scope = field->is_extension() ? field->extension_scope() : field->containing_type();
    string name = type->name();
    LowerString(&name);
    if (type->file() != field->file() || type->containing_type() != scope || name != field->name()) {
        throw Refusal{field->full_name() + ": a group must have the name and the scope of its message"};
    }
}

class Printer {
public:
    Printer(const FileDescriptor *file, Form form) : file_(file), form_(form), spelling_(file, form) {}

    string source() {
        const string &scope = file_->package();
        string head = StrCat("syntax = \"", FileDescriptor::SyntaxName(file_->syntax()), "\";\n");
        if (!scope.empty()) head += "package " + scope + ";\n";
        MessageDeclarations groups;
        const string extensions = extend_blocks(file_, scope, groups);
        const string types = messages(all(file_, &FileDescriptor::message_type, file_->message_type_count()), groups);
        string services;
        for (int index = 0; index < file_->service_count(); index++) services += service(file_->service(index));
        return paragraphs(
            {head, imports(), option_lines(file_->options(), scope), types + enums(file_), extensions, services});
    }

private:
    template <typename Element> std::vector<Element> by_number(std::vector<Element> elements) {
        return ordered(form_, elements, [](Element element) { return element->number(); });
    }

    string imports() {
        std::map<const FileDescriptor *, string> modifiers;
        for (int index = 0; index < file_->weak_dependency_count(); index++) {
            modifiers[file_->weak_dependency(index)] = "weak ";
        }
        for (int index = 0; index < file_->public_dependency_count(); index++) {
            modifiers[file_->public_dependency(index)] = "public ";
        }
        string plain, modified;
        const auto files = all(file_, &FileDescriptor::dependency, file_->dependency_count());
        for (const auto *file : ordered(form_, files, [](auto *file) { return file->name(); })) {
            (modifiers[file].empty() ? plain : modified) += "import " + modifiers[file] + quoted(file->name()) + ";\n";
        }
        return plain + modified;
    }

    string option_lines(const Message &options, const string &scope) {
        string text;
        for (const string &option : spelling_.options(options, scope)) text += "option " + option + ";\n";
        return text;
    }

    // Adds the messages that no field declares, and writes all in the order of their indexes.
    string messages(const std::vector<const Descriptor *> &types, const MessageDeclarations &by_fields) {
        string text;
        for (const Descriptor *type : types) {
            const auto found = by_fields.find(type->index());
            text += found != by_fields.end() ? found->second : block("message " + type->name(), body(type));
        }
        return text;
    }

    // Returns the declaration of these fields, unless it has groups: then it goes among the messages.
    static string place(string declaration, const Fields &fields, MessageDeclarations &messages) {
        int previous = -1;
        for (const FieldDescriptor *field : fields) {
            if (!is_group(field)) continue;
            const int index = field->message_type()->index();
            if (previous >= 0 && index != previous + 1) {
                throw Refusal{field->full_name() + ": the messages of a oneof's groups must follow one another"};
            }
            messages[index] = std::exchange(declaration, "");
            previous = index;
        }
        return declaration;
    }

    // Map entries up to this index are written out as messages; see "Message indexes" in ProtobufSchemas/README.md.
    int last_explicit_index(const Descriptor *type) const {
        if (form_ == Form::normalized) return -1;
        int index = type->nested_type_count() - 1;
        while (index >= 0 && type->nested_type(index)->options().map_entry()) index--;
        return index;
    }

    string body(const Descriptor *type) {
        const string &scope = type->full_name();
        const int last_explicit = last_explicit_index(type);
        MessageDeclarations by_fields;
        string fields;
        for (const auto *member : by_number(all(type, &Descriptor::field, type->field_count()))) {
            if (member->is_map() && member->message_type()->index() > last_explicit) {
                by_fields[member->message_type()->index()] = "";
                fields += map_field(member, scope);
            } else if (!member->real_containing_oneof()) {
                fields += place(field(member, scope), {member}, by_fields);
            }
        }
        const string choices = oneofs(type, by_fields);
        const string extensions = extend_blocks(type, scope, by_fields);
        const string nested = messages(all(type, &Descriptor::nested_type, type->nested_type_count()), by_fields);
        // A `map` above a nested message would take that message's index.
        const bool nested_first = !by_fields.empty();
        return paragraphs(
            {reserved(type, 1, FieldDescriptor::kMaxNumber), option_lines(type->options(), scope),
             nested_first ? nested : "", fields, choices, extension_ranges(type), extensions,
             (nested_first ? "" : nested) + enums(type)});
    }

    string oneofs(const Descriptor *type, MessageDeclarations &messages) {
        std::vector<Fields> oneofs;
        for (const auto *oneof : all(type, &Descriptor::oneof_decl, type->real_oneof_decl_count())) {
            const Fields members = all(oneof, &OneofDescriptor::field, oneof->field_count());
            oneofs.push_back(std::any_of(members.begin(), members.end(), is_group) ? members : by_number(members));
        }
        string text;
        for (const Fields &members : ordered(form_, oneofs, [](auto &members) { return members[0]->number(); })) {
            const OneofDescriptor *oneof = members[0]->containing_oneof();
            string lines;
            for (const auto *member : members) lines += field(member, type->full_name());
            lines = paragraphs({option_lines(oneof->options(), type->full_name()), lines});
            text += place(block("oneof " + oneof->name(), lines), members, messages);
        }
        return text;
    }

    string type_of(const FieldDescriptor *field, const string &scope) const {
        if (field->message_type()) return spelling_.name(field->message_type(), scope);
        return field->enum_type() ? spelling_.name(field->enum_type(), scope) : field->type_name();
    }

    string number_and_options(const FieldDescriptor *field, const string &scope) {
        Strings options = spelling_.options(field->options(), scope);
        for (const string &option : pseudo_options(field)) options.push_back(option);
        return StrCat(" = ", field->number(), bracketed(options));
    }

    string field(const FieldDescriptor *field, const string &scope) {
        string label = field->has_optional_keyword() ? "optional " : "";
        if (!field->is_optional()) label = field->is_repeated() ? "repeated " : "required ";
        const string rest = number_and_options(field, scope);
        if (!is_group(field)) return label + type_of(field, scope) + " " + field->name() + rest + ";\n";
        check_group(field);
        return block(label + "group " + field->message_type()->name() + rest, body(field->message_type()));
    }

    string map_field(const FieldDescriptor *field, const string &scope) {
        const Descriptor *entry = field->message_type();
        return "map<" + type_of(entry->map_key(), scope) + ", " + type_of(entry->map_value(), scope) + "> " +
               field->name() + number_and_options(field, scope) + ";\n";
    }

    // A reserved range of a message ends one beyond its last number; that of an enum does not.
    template <typename Type> string reserved(const Type *type, int beyond_last, int maximum) {
        string text;
        const auto ranges = all(type, &Type::reserved_range, type->reserved_range_count());
        for (const auto *numbers : ordered(form_, ranges, [](auto *numbers) { return numbers->start; })) {
            text += "reserved " + range(numbers->start, numbers->end - beyond_last, maximum) + ";\n";
        }
        Strings names;
        for (int index = 0; index < type->reserved_name_count(); index++) names.push_back(type->reserved_name(index));
        for (const string &name : ordered(form_, names, [](auto &name) { return name; })) {
            text += "reserved " + quoted(name) + ";\n";
        }
        return text;
    }

    string extension_ranges(const Descriptor *type) {
        const int maximum = type->options().message_set_wire_format() ? INT32_MAX - 1 : FieldDescriptor::kMaxNumber;
        string text;
        const auto ranges = all(type, &Descriptor::extension_range, type->extension_range_count());
        for (const auto *numbers : ordered(form_, ranges, [](auto *numbers) { return numbers->start; })) {
            text += "extensions " + range(numbers->start, numbers->end - 1, maximum);
            if (numbers->options_) text += bracketed(spelling_.options(*numbers->options_, type->full_name()));
            text += ";\n";
        }
        return text;
    }

    template <typename Owner>
    string extend_blocks(const Owner *owner, const string &scope, MessageDeclarations &messages) {
        const Fields fields = by_number(all(owner, &Owner::extension, owner->extension_count()));
        std::vector<std::pair<string, string>> blocks;
        const auto extendee = [](auto *field) { return field->containing_type()->full_name(); };
        for (const auto *member : ordered(form_, fields, extendee)) {
            const string head = "extend " + spelling_.name(member->containing_type(), scope);
            if (is_group(member)) {
                messages[member->message_type()->index()] = block(head, field(member, scope));
                continue;
            }
            if (blocks.empty() || blocks.back().first != head) blocks.emplace_back(head, "");
            blocks.back().second += field(member, scope);
        }
        string text;
        for (const auto &parts : blocks) text += block(parts.first, parts.second);
        return text;
    }

    template <typename Owner> string enums(const Owner *owner) {
        string text;
        for (const EnumDescriptor *type : all(owner, &Owner::enum_type, owner->enum_type_count())) {
            string lines = reserved(type, 0, INT32_MAX) + option_lines(type->options(), type->full_name());
            // The first value is the default, so it stays first.
            const auto key = [](auto *value) { return std::make_pair(value->index() > 0, value->number()); };
            for (const auto *value : ordered(form_, all(type, &EnumDescriptor::value, type->value_count()), key)) {
                const string options = bracketed(spelling_.options(value->options(), type->full_name()));
                lines += StrCat(value->name(), " = ", value->number(), options, ";\n");
            }
            text += block("enum " + type->name(), lines);
        }
        return text;
    }

    string service(const ServiceDescriptor *service) {
        const string &scope = service->full_name();
        const auto parameter = [&](bool is_stream, const Descriptor *type) {
            return (is_stream ? " (stream " : " (") + spelling_.name(type, scope) + ")";
        };
        string methods;
        for (const auto *method : all(service, &ServiceDescriptor::method, service->method_count())) {
            const string head = "rpc " + method->name() + parameter(method->client_streaming(), method->input_type()) +
                                " returns" + parameter(method->server_streaming(), method->output_type());
            const string options = option_lines(method->options(), scope);
            methods += options.empty() ? head + ";\n" : block(head, options);
        }
        return block("service " + service->name(), paragraphs({option_lines(service->options(), scope), methods}));
    }

    const FileDescriptor *const file_;
    const Form form_;
    Spelling spelling_;
};

}  // namespace

string source_of(const FileDescriptor *file, Form form) { return without_marks(Printer(file, form).source()); }

}  // namespace martlet
