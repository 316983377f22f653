// Parsing and linking. All of this runs in the child process.
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/stubs/strutil.h>

#include <cmath>
#include <utility>

#include "internal.h"

namespace martlet {
namespace {

using namespace google::protobuf;
using std::string;
using TextsByName = std::map<string, string>;

// Confluent's registry gives a schema this file name too.
constexpr char schema_name[] = "default";
constexpr int maximum_depth = 100;
constexpr char no_editions[] = "Protobuf editions are not supported: use syntax = \"proto3\" or \"proto2\"";

constexpr struct {
    const char *name;
    const char *descriptor;
} built_in_files[] = {
#include "built_in_files.h"
};

// A file that is parsed but not linked. It collects the library's errors, and reports the first with its place.
class ParsedFile : io::ErrorCollector, DescriptorPool::ErrorCollector {
public:
    ParsedFile(const string &name, const string &text) : name_(name) {
        if (!read_descriptor(text)) read_source(rewritten_for_library(text));
        proto_.set_name(name);
        mark_similar_names(proto_);
    }

    const FileDescriptorProto &proto() const { return proto_; }

    // Null if the only fault is an option that no file declares.
    const FileDescriptor *link(DescriptorPool &pool) {
        for (;;) {
            const FileDescriptor *file = pool.BuildFileCollectingErrors(proto_, this);
            throw_first_error();
            if (non_finite_options_.empty()) return file;
            for (UninterpretedOption *option : std::exchange(non_finite_options_, {})) {
                option->set_double_value(option->identifier_value() == "inf" ? INFINITY : NAN);
                option->clear_identifier_value();
            }
        }
    }

    [[noreturn]] void refuse_import(const string &import, const string &problem) {
        AddError(name_, import, &proto_, IMPORT, "the import \"" + import + "\" " + problem);
        throw Refusal{first_error_};
    }

private:
    // Source that declares anything has a semicolon or a brace, so it is never base64.
    bool read_descriptor(const string &text) {
        string bytes;
        if (!Base64Unescape(text, &bytes) || !proto_.ParseFromString(bytes)) return false;
        if (proto_.syntax() == "editions") record(no_editions);
        throw_first_error();
        // Some words happen to be the base64 of fields that no descriptor has.
        return proto_.has_name() || proto_.unknown_fields().empty();
    }

    void read_source(const string &text) {
        check_tokens(text);
        io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
        io::Tokenizer tokens(&input, this);
        compiler::Parser parser;
        parser.RecordErrorsTo(this);
        parser.RecordSourceLocationsTo(&locations_);
        proto_.Clear();
        if (!parser.Parse(&tokens, &proto_)) record("the text is not a .proto file");
        throw_first_error();
        proto_.clear_source_code_info();
    }

    // Finds two faults for which the parser has no helpful message.
    void check_tokens(const string &text) {
        io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
        io::Tokenizer tokens(&input, this);
        for (int depth = 0; first_error_.empty() && tokens.Next();) {
            const auto &token = tokens.current();
            if (token.text == "edition" && tokens.previous().type == io::Tokenizer::TYPE_START) {
                AddError(token.line, token.column, no_editions);
            } else if (token.text == "{" && ++depth > maximum_depth) {
                AddError(token.line, token.column, StrCat("braces are nested more than ", maximum_depth, " deep"));
            } else if (token.text == "}" && depth > 0) {
                depth--;
            }
        }
        throw_first_error();
    }

    void AddError(int line, int column, const string &message) override {
        record(StrCat("line ", line + 1, ", column ", column + 1, ": ", message));
    }

    void AddError(const string &, const string &element, const Message *declaration, ErrorLocation part,
                  const string &message) override {
        const auto says = [&](const char *words) { return message.find(words) != string::npos; };
        if (part == OPTION_NAME && (says("\" unknown.") || says("which is not defined."))) return;
        if (part == OPTION_VALUE && says("Value must be number") && note_non_finite(declaration)) return;
        int line, column;
        const bool has_place = part == IMPORT ? locations_.FindImport(declaration, element, &line, &column)
                                              : locations_.Find(declaration, part, &line, &column) ||
                                                    locations_.Find(declaration, NAME, &line, &column);
        if (has_place) return AddError(line, column, message);
        record(part == IMPORT ? message : element + ": " + message);
    }

    // The library takes `inf` and `nan` for values of an enum, and only its error shows that they are not.
    bool note_non_finite(const Message *declaration) {
        // It is a part of `proto_`.
        auto *option = dynamic_cast<UninterpretedOption *>(const_cast<Message *>(declaration));
        if (!option || (option->identifier_value() != "inf" && option->identifier_value() != "nan")) return false;
        non_finite_options_.insert(option);
        return true;
    }

    void record(const string &error) {
        if (!first_error_.empty()) return;
        first_error_ = without_marks(name_ == schema_name ? error : "in " + name_ + ", " + error);
    }

    void throw_first_error() const {
        if (!first_error_.empty()) throw Refusal{first_error_};
    }

    const string name_;
    FileDescriptorProto proto_;
    compiler::SourceLocationTable locations_;
    string first_error_;
    std::set<UninterpretedOption *> non_finite_options_;
};

// Links one schema with the files that it imports, and owns their descriptors.
class Linker {
public:
    explicit Linker(const TextsByName &texts) : texts_(texts) { pools_.emplace_back(new DescriptorPool); }

    const FileDescriptor *link_schema(const string &text) {
        ParsedFile file(schema_name, text);
        // The library takes the standard options from this file, which has newer ones than the library itself.
        // A schema in the same package may be that very file.
        if (file.proto().package() != "google.protobuf") load("google/protobuf/descriptor.proto", file);
        return link(file);
    }

private:
    void load(const string &name, ParsedFile &importer) {
        if (pools_.back()->FindFileByName(name)) return;
        const auto text = texts_.find(name);
        if (text == texts_.end()) importer.refuse_import(name, "is neither built in nor among the references");
        if (!loading_.insert(name).second) importer.refuse_import(name, "leads back to this file");
        if (loading_.size() > maximum_depth) {
            importer.refuse_import(name, StrCat("is more than ", maximum_depth, " imports away from the schema"));
        }
        ParsedFile file(name, text->second);
        link(file);
        loading_.erase(name);
    }

    const FileDescriptor *link(ParsedFile &file) {
        for (const string &import : file.proto().dependency()) load(import, file);
        DescriptorPool &pool = *pools_.back();
        if (const FileDescriptor *linked = file.link(pool)) return linked;
        // Other registries accept undeclared options. The setting that allows them also allows undeclared types and
        // cannot be undone, so later files go into a strict pool on top of this one.
        pool.AllowUnknownDependencies();
        pools_.emplace_back(new DescriptorPool(&pool));
        if (const FileDescriptor *linked = file.link(pool)) return linked;
        throw Refusal{"an option of " + file.proto().name() + " cannot be resolved"};
    }

    const TextsByName &texts_;
    std::vector<std::unique_ptr<DescriptorPool>> pools_;
    std::set<string> loading_;
};

void add_after_imports(const FileDescriptor *file, std::set<string> &added, FileDescriptorSet &files) {
    if (!added.insert(file->name()).second) return;
    for (int index = 0; index < file->dependency_count(); index++) {
        add_after_imports(file->dependency(index), added, files);
    }
    FileDescriptorProto *copy = files.add_file();
    file->CopyTo(copy);
    remove_marks(*copy);
}

string read_string(io::CodedInputStream &input) {
    int count;
    string text;
    if (!input.ReadVarintSizeAsInt(&count) || !input.ReadString(&text, count)) throw Refusal{"the request is cut off"};
    return text;
}

string with_length(const string &text) {
    uint8_t length[10];
    return string(length, io::CodedOutputStream::WriteVarint64ToArray(text.size(), length)) + text;
}

// A descriptor can say things that source cannot. The registry stores the text, so the text must stand on its own.
const FileDescriptor *link_canonical(const string &text, Linker &linker) {
    try {
        if (!is_utf8(text)) throw Refusal{"it is not UTF-8"};
        const FileDescriptor *file = linker.link_schema(text);
        if (source_of(file, Form::canonical) != text) throw Refusal{"its meaning would change"};
        return file;
    } catch (const Refusal &refusal) {
        throw Refusal{"the schema cannot be written as a .proto file: " + refusal.reason};
    }
}

}  // namespace

TextsByName built_in_texts() {
    TextsByName texts;
    for (const auto &file : built_in_files) texts[file.name] = file.descriptor;
    return texts;
}

string compile(const string &request) {
    SetLogHandler(nullptr);
    io::CodedInputStream input(reinterpret_cast<const uint8_t *>(request.data()), static_cast<int>(request.size()));
    const string text = read_string(input);
    TextsByName texts = built_in_texts();
    while (!input.ExpectAtEnd()) {
        const string name = read_string(input);
        texts[name] = read_string(input);
    }

    Linker linker(texts), canonical_linker(texts);
    const FileDescriptor *file = linker.link_schema(text);
    const string canonical = source_of(file, Form::canonical);
    if (canonical != text) file = link_canonical(canonical, canonical_linker);

    std::set<string> added;
    FileDescriptorSet files;
    add_after_imports(file, added, files);
    return with_length(canonical) + with_length(source_of(file, Form::normalized)) +
           with_length(files.SerializeAsString());
}

}  // namespace martlet
