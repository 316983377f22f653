#include "spelling.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/text_format.h>

namespace martlet {

using namespace google::protobuf;
using std::string;

namespace {

// A parser would not take a name that begins with one of these words for the name of a type.
bool is_keyword(const string &word) {
    static const std::set<string> keywords = {
        "bool", "bytes", "double", "enum", "extend", "extensions", "fixed32", "fixed64", "float", "group", "import",
        "int32", "int64", "map", "message", "oneof", "option", "optional", "package", "repeated", "required",
        "reserved", "rpc", "service", "sfixed32", "sfixed64", "sint32", "sint64", "stream", "string", "syntax",
        "uint32", "uint64"};
    return keywords.count(word) > 0;
}

string listed(const char *opening, const Strings &items, const char *closing) {
    return opening + (items.empty() ? "" : "\n" + indented(Join(items, ",\n")) + "\n") + closing;
}

// Wire reads no plus sign in an exponent.
string without_plus(const string &number) { return StringReplace(number, "+", "", true); }

// As the value of an option, libprotobuf 3.21 reads no `inf`, and takes `-0` for an integer.
string option_number(const string &number) {
    return number == "-0" ? "-0.0" : StringReplace(without_plus(number), "inf", "1e999", true);
}

string aggregate(const Message &message);

// `index` is -1 for a field that is not repeated.
string value_of(const Message &message, const FieldDescriptor *field, int index) {
    const Reflection &reflection = *message.GetReflection();
    if (field->message_type()) {
        return aggregate(
            index < 0 ? reflection.GetMessage(message, field) : reflection.GetRepeatedMessage(message, field, index));
    }
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
        return quoted(
            index < 0 ? reflection.GetString(message, field) : reflection.GetRepeatedString(message, field, index));
    }
    string text;
    TextFormat::PrintFieldValueToString(message, field, index, &text);
    return field->enum_type() ? text : option_number(text);
}

Strings values_of(const Message &message, const FieldDescriptor *field) {
    if (!field->is_repeated()) return {value_of(message, field, -1)};
    Strings values;
    for (int index = 0; index < message.GetReflection()->FieldSize(message, field); index++) {
        values.push_back(value_of(message, field, index));
    }
    if (field->is_map()) std::sort(values.begin(), values.end());
    return values;
}

std::vector<const FieldDescriptor *> present_fields(const Message &message) {
    const Descriptor *type = message.GetDescriptor();
    if (type->options().map_entry() && type->field_count() == 2) return {type->field(0), type->field(1)};
    std::vector<const FieldDescriptor *> fields;
    message.GetReflection()->ListFields(message, &fields);
    return fields;
}

string aggregate(const Message &message) {
    Strings members;
    for (const FieldDescriptor *field : present_fields(message)) {
        string name = field->type() == FieldDescriptor::TYPE_GROUP ? field->message_type()->name() : field->name();
        if (field->is_extension()) name = "[" + field->full_name() + "]";
        const Strings values = values_of(message, field);
        members.push_back(name + ": " + (field->is_repeated() ? listed("[", values, "]") : values[0]));
    }
    return listed("{", members, "}");
}

// The parser keeps an undeclared option's message as tokens with spaces between them, but Wire reads no `- 1`.
string tightened(const string &tokens) {
    string result;
    char quote = 0;
    for (size_t index = 0; index < tokens.size(); index++) {
        const char character = tokens[index];
        const bool is_gap = !quote && character == ' ' && index > 0;
        if (is_gap && (strchr("-[", tokens[index - 1]) || strchr(":,]", tokens[index + 1]))) continue;
        result += character;
        if (character == '\\') {
            result += tokens[++index];
        } else if (quote ? character == quote : character == '"' || character == '\'') {
            quote = quote ? 0 : character;
        }
    }
    return result;
}

string undeclared_value(const UninterpretedOption &option) {
    if (option.has_identifier_value()) return option.identifier_value();
    if (option.has_positive_int_value()) return std::to_string(option.positive_int_value());
    if (option.has_negative_int_value()) return std::to_string(option.negative_int_value());
    if (option.has_double_value()) return option_number(SimpleDtoa(option.double_value()));
    if (option.has_string_value()) return quoted(option.string_value());
    return "{ " + tightened(option.aggregate_value()) + " }";
}

string undeclared_name(const UninterpretedOption &option) {
    Strings parts;
    for (const auto &part : option.name()) {
        parts.push_back(part.is_extension() ? "(" + part.name_part() + ")" : part.name_part());
    }
    return Join(parts, ".");
}

}  // namespace

string default_json_name(const string &name) {
    string result;
    for (size_t index = 0; index < name.size(); index++) {
        if (name[index] == '_') continue;
        result += index > 0 && name[index - 1] == '_' ? ascii_toupper(name[index]) : name[index];
    }
    return result;
}

bool is_utf8(const string &bytes) {
    constexpr uint32_t smallest[] = {0, 0x80, 0x800, 0x10000};
    for (size_t index = 0; index < bytes.size();) {
        const uint8_t first = bytes[index++];
        if (first < 0x80) continue;
        if (first < 0xc0 || first > 0xf7) return false;
        const int following = first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
        uint32_t scalar = first & (0x3f >> following);
        for (int count = 0; count < following; count++) {
            if (index == bytes.size() || (bytes[index] & 0xc0) != 0x80) return false;
            scalar = scalar << 6 | (bytes[index++] & 0x3f);
        }
        if (scalar < smallest[following] || scalar > 0x10ffff || (scalar >= 0xd800 && scalar < 0xe000)) return false;
    }
    return true;
}

string quoted(const string &bytes) {
    return '"' + (is_utf8(bytes) ? strings::Utf8SafeCEscape(bytes) : CEscape(bytes)) + '"';
}

string indented(const string &lines) {
    string result;
    for (const char character : lines) {
        if (character != '\n' && (result.empty() || result.back() == '\n')) result += "  ";
        result += character;
    }
    return result;
}

string bracketed(const Strings &options) {
    if (options.empty()) return "";
    return options.size() == 1 ? " [" + options[0] + "]" : listed(" [", options, "]");
}

Strings pseudo_options(const FieldDescriptor *field) {
    Strings options;
    if (field->has_default_value()) {
        FieldDescriptorProto proto;
        field->CopyTo(&proto);
        const bool is_string = field->cpp_type() == FieldDescriptor::CPPTYPE_STRING;
        options.push_back(
            "default = " + (is_string ? quoted(field->default_value_string()) : without_plus(proto.default_value())));
    }
    // Some tools put the default name into every field of a descriptor.
    if (field->json_name() != default_json_name(field->name())) {
        options.push_back("json_name = " + quoted(field->json_name()));
    }
    return options;
}

Strings Spelling::options(const Message &options, const string &scope) {
    const string bytes = options.SerializeAsString();
    if (bytes.empty()) return {};
    // Custom options are unknown fields until they are parsed with the types of the schema's own pool.
    const Descriptor *type = file_->pool()->FindMessageTypeByName(options.GetTypeName());
    const std::unique_ptr<Message> known(type ? factory_.GetPrototype(type)->New() : options.New());
    if (!known->ParsePartialFromString(bytes)) throw Refusal{"an option does not have the type that is declared"};

    std::vector<std::pair<string, string>> settings;
    for (const FieldDescriptor *field : present_fields(*known)) {
        if (field->number() == FileOptions::kUninterpretedOptionFieldNumber) continue;
        const string spelled = field->is_extension() ? "(" + name(field, scope) + ")" : field->name();
        for (const string &value : values_of(*known, field)) settings.emplace_back(spelled, value);
    }
    const FieldDescriptor *undeclared = options.GetDescriptor()->FindFieldByName("uninterpreted_option");
    for (int index = 0; index < options.GetReflection()->FieldSize(options, undeclared); index++) {
        UninterpretedOption option;
        option.CopyFrom(options.GetReflection()->GetRepeatedMessage(options, undeclared, index));
        settings.emplace_back(undeclared_name(option), undeclared_value(option));
    }
    settings = ordered(form_, settings, [](auto &setting) { return setting.first; });
    Strings result;
    for (const auto &setting : settings) result.push_back(setting.first + " = " + setting.second);
    return result;
}

string Spelling::shortened(const string &full_name, const string &package, const string &scope) const {
    if (package == file_->package()) {
        for (size_t dot = full_name.rfind('.'); dot != string::npos && dot >= package.size();
             dot = full_name.rfind('.', dot - 1)) {
            if (resolved(full_name.substr(dot + 1), scope) == full_name) return full_name.substr(dot + 1);
        }
    }
    return resolved(full_name, scope) == full_name ? full_name : "." + full_name;
}

// A name belongs to the innermost scope that declares its first word. Empty for a name that cannot be used.
string Spelling::resolved(const string &name, string scope) const {
    const string first_word = name.substr(0, name.find('.'));
    if (is_keyword(first_word)) return "";
    while (!scope.empty()) {
        if (file_->pool()->FindFileContainingSymbol(scope + "." + first_word)) return scope + "." + name;
        const size_t dot = scope.rfind('.');
        scope.resize(dot == string::npos ? 0 : dot);
    }
    return name;
}

}  // namespace martlet
