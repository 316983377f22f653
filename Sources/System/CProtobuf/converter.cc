// Messages to and from JSON.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/type.pb.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>
#include <google/protobuf/wrappers.pb.h>

#include <atomic>
#include <chrono>
#include <mutex>

#include "internal.h"

namespace {

using namespace google::protobuf;
using martlet::Refusal;
using std::string;

constexpr char type_prefix[] = "type.googleapis.com";
constexpr char any_name[] = "google.protobuf.Any";
constexpr int maximum_depth = 100;

string url(const string &name) { return string(type_prefix) + "/" + name; }

string name_in(const string &url) { return url.substr(url.rfind('/') + 1); }

// Describes types to the library's converter. A type that no file declares, which only an Any can name, has the one
// field `bytes value = 1`.
class Resolver : public util::TypeResolver {
public:
    explicit Resolver(const DescriptorPool *pool)
        : pool_(pool), declared_(util::NewTypeResolverForDescriptorPool(type_prefix, pool)) {}

    util::Status ResolveMessageType(const string &type_url, Type *type) override {
        if (!pool_->FindMessageTypeByName(name_in(type_url))) {
            type->set_name("undeclared");
            Field &value = *type->add_fields();
            value.set_kind(Field::TYPE_BYTES);
            value.set_cardinality(Field::CARDINALITY_OPTIONAL);
            value.set_number(1);
            value.set_name("value");
            value.set_json_name("value");
            return util::OkStatus();
        }
        const util::Status status = declared_->ResolveMessageType(url(name_in(type_url)), type);
        for (Field &field : *type->mutable_fields()) {
            field.set_name(martlet::without_marks(field.name()));
            field.set_json_name(martlet::without_marks(field.json_name()));
        }
        return status;
    }

    util::Status ResolveEnumType(const string &type_url, Enum *type) override {
        return declared_->ResolveEnumType(type_url, type);
    }

private:
    const DescriptorPool *const pool_;
    const std::unique_ptr<util::TypeResolver> declared_;
};

class Types {
public:
    explicit Types(const string &serialized) : resolver_(&pool_) {
        // The files may have undeclared options.
        pool_.AllowUnknownDependencies();
        FileDescriptorSet files;
        files.ParseFromString(serialized);
        for (auto &file : *files.mutable_file()) {
            martlet::mark_similar_names(file);
            pool_.BuildFile(file);
        }
        has_any_ = pool_.FindMessageTypeByName(any_name) != nullptr;
        if (!has_any_) return;
        // An Any may hold a well-known type that the schema does not import.
        const auto built_in = martlet::built_in_texts();
        for (const auto &file : built_in) add_built_in(file.first, built_in);
    }

    string to_json(const string &name, const string &payload, bool with_defaults) {
        // Parsing merges the occurrences of a field, which would otherwise be several members of one name.
        const string merged = rewritten(payload, type(name), Contents::wrapped, 0);
        string json;
        util::JsonPrintOptions options;
        options.preserve_proto_field_names = true;
        options.always_print_primitive_fields = with_defaults;
        check(util::BinaryToJsonString(&resolver_, url(name), merged, &json, options));
        return json;
    }

    string from_json(const string &name, const string &json) {
        const Descriptor *outermost = type(name);
        string payload;
        check(util::JsonToBinaryString(&resolver_, url(name), json, &payload));
        // The library's converter writes fields as the JSON has them. A serializer sorts and packs them, and leaves out
        // defaults. A key has to have the serializer's bytes.
        return rewritten(payload, outermost, Contents::bare, 0);
    }

    string comparable_form(const string &name, const string &payload) {
        return rewritten(payload, type(name), Contents::wrapped, 0);
    }

private:
    // How an Any of an undeclared type has its bytes: as on the wire, or in the field that `Resolver` makes up.
    enum class Contents { bare, wrapped };

    void add_built_in(const string &name, const std::map<string, string> &built_in) {
        const auto text = built_in.find(name);
        string bytes;
        FileDescriptorProto file;
        if (pool_.FindFileByName(name) || text == built_in.end()) return;
        if (!Base64Unescape(text->second, &bytes) || !file.ParseFromString(bytes)) return;
        for (const string &import : file.dependency()) add_built_in(import, built_in);
        pool_.BuildFile(file);
    }

    const Descriptor *type(const string &name) const {
        const Descriptor *type = pool_.FindMessageTypeByName(name);
        if (!type) throw Refusal{"the schema's files contradict one another"};
        return type;
    }

    string rewritten(const string &payload, const Descriptor *type, Contents wanted, int depth) {
        const std::unique_ptr<Message> message(factory_.GetPrototype(type)->New());
        if (!message->ParsePartialFromString(payload)) throw Refusal{"the bytes are no " + type->full_name()};
        if (has_any_) rewrite_anys(*message, wanted, depth);
        string bytes;
        {
            io::StringOutputStream stream(&bytes);
            io::CodedOutputStream output(&stream);
            output.SetSerializationDeterministic(true);
            message->SerializePartialToCodedStream(&output);
        }
        return bytes;
    }

    void rewrite_anys(Message &message, Contents wanted, int depth) {
        if (depth > maximum_depth) throw Refusal{StrCat("messages are nested more than ", maximum_depth, " deep")};
        if (message.GetDescriptor()->full_name() == any_name) return rewrite_any(message, wanted, depth);
        const Reflection &reflection = *message.GetReflection();
        std::vector<const FieldDescriptor *> fields;
        reflection.ListFields(message, &fields);
        for (const FieldDescriptor *field : fields) {
            if (!field->message_type()) continue;
            if (!field->is_repeated()) rewrite_anys(*reflection.MutableMessage(&message, field), wanted, depth + 1);
            for (int index = 0; field->is_repeated() && index < reflection.FieldSize(message, field); index++) {
                rewrite_anys(*reflection.MutableRepeatedMessage(&message, field, index), wanted, depth + 1);
            }
        }
    }

    void rewrite_any(Message &any, Contents wanted, int depth) {
        const Reflection &reflection = *any.GetReflection();
        const FieldDescriptor *url = any.GetDescriptor()->FindFieldByNumber(1);
        const FieldDescriptor *value = any.GetDescriptor()->FindFieldByNumber(2);
        // A reference may replace the file that declares Any.
        for (const FieldDescriptor *field : {url, value}) {
            if (!field || field->is_repeated() || field->cpp_type() != FieldDescriptor::CPPTYPE_STRING) return;
        }
        string bytes = reflection.GetString(any, value);
        BytesValue wrapper;
        if (const Descriptor *type = pool_.FindMessageTypeByName(name_in(reflection.GetString(any, url)))) {
            bytes = rewritten(bytes, type, wanted, depth + 1);
        } else if (wanted == Contents::wrapped) {
            wrapper.set_value(bytes);
            bytes = wrapper.SerializeAsString();
        } else if (wrapper.ParseFromString(bytes)) {
            bytes = wrapper.value();
        }
        reflection.SetString(&any, value, bytes);
    }

    static void check(const util::Status &status) {
        if (status.ok()) return;
        // The message begins with the place and a colon, even where the place is empty.
        string reason = status.message().ToString();
        throw Refusal{reason.erase(0, reason.find_first_not_of(": "))};
    }

    DescriptorPool pool_;
    DynamicMessageFactory factory_;
    Resolver resolver_;
    bool has_any_ = false;
};

bool is_isolated = false;

}  // namespace

struct martlet_protobuf_converter {
    const string files;
    std::once_flag once;
    std::unique_ptr<Types> types;
    // Otherwise each record of a topic could take the whole time limit.
    std::atomic<bool> has_failed_to_decode{false};

    string convert_here(const martlet::Conversion &wanted) {
        std::call_once(once, [&] { types.reset(new Types(files)); });
        if (wanted.direction == MARTLET_PROTOBUF_FROM_JSON) return types->from_json(wanted.type, wanted.input);
        if (wanted.direction == MARTLET_PROTOBUF_TO_COMPARABLE_FORM) return types->comparable_form(wanted.type, wanted.input);
        return types->to_json(wanted.type, wanted.input, wanted.direction == MARTLET_PROTOBUF_TO_JSON_WITH_DEFAULTS);
    }

    string convert_isolated(const martlet::Conversion &wanted) {
        string output;
        auto began = std::chrono::steady_clock::now();
        if (!has_failed_to_decode && martlet::convert_in_child(wanted, output)) return output;
        bool was_slow = std::chrono::steady_clock::now() - began > std::chrono::seconds(1);
        if (was_slow && wanted.direction != MARTLET_PROTOBUF_FROM_JSON) has_failed_to_decode = true;
        throw Refusal{"the process that converts messages has failed, or exceeded its limits"};
    }
};

void martlet_protobuf_isolate_conversions(void) { is_isolated = true; }

martlet_protobuf_converter *martlet_protobuf_converter_new(const void *files, size_t count) {
    return new martlet_protobuf_converter{string(static_cast<const char *>(files), count), {}, nullptr};
}

void martlet_protobuf_converter_free(martlet_protobuf_converter *converter) { delete converter; }

bool martlet_protobuf_convert(
    martlet_protobuf_converter *converter, martlet_protobuf_direction direction, const char *type, const void *input,
    size_t count, martlet_protobuf_output *output) {
    const LogSilencer silencer;
    try {
        const martlet::Conversion wanted{
            converter->files, direction, type, count == 0 ? "" : string(static_cast<const char *>(input), count)};
        *output = martlet::output_of(is_isolated ? converter->convert_isolated(wanted) : converter->convert_here(wanted));
        return true;
    } catch (const Refusal &refusal) {
        *output = martlet::output_of(refusal.reason);
    } catch (const std::exception &exception) {
        *output = martlet::output_of(exception.what());
    }
    return false;
}
