// Messages to and from JSON. This is the only use of the library outside the child process.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <mutex>

#include "internal.h"

namespace {

using namespace google::protobuf;
using martlet::Refusal;
using std::string;

constexpr char type_prefix[] = "type.googleapis.com";

class Types {
public:
    explicit Types(const string &serialized) : resolver_(util::NewTypeResolverForDescriptorPool(type_prefix, &pool_)) {
        // The files may have undeclared options.
        pool_.AllowUnknownDependencies();
        FileDescriptorSet files;
        files.ParseFromString(serialized);
        for (const auto &file : files.file()) pool_.BuildFile(file);
    }

    string to_json(const string &name, const string &payload) {
        const Descriptor *type = pool_.FindMessageTypeByName(name);
        if (!type) throw Refusal{"the schema's files contradict one another"};
        // Parsing merges the occurrences of a field, which would otherwise be several members of one name.
        const std::unique_ptr<Message> message(factory_.GetPrototype(type)->New());
        if (!message->ParseFromString(payload)) throw Refusal{"the payload is not a message of this type"};
        string merged, json;
        {
            io::StringOutputStream stream(&merged);
            io::CodedOutputStream output(&stream);
            output.SetSerializationDeterministic(true);
            message->SerializeToCodedStream(&output);
        }
        util::JsonPrintOptions options;
        options.preserve_proto_field_names = true;
        check(util::BinaryToJsonString(resolver_.get(), url(name), merged, &json, options));
        return json;
    }

    string from_json(const string &name, const string &json) {
        string payload;
        check(util::JsonToBinaryString(resolver_.get(), url(name), json, &payload));
        return payload;
    }

private:
    static string url(const string &name) { return string(type_prefix) + "/" + name; }

    static void check(const util::Status &status) {
        if (status.ok()) return;
        // The message begins with the place and a colon, even where the place is empty.
        string reason = status.message().ToString();
        throw Refusal{reason.erase(0, reason.find_first_not_of(": "))};
    }

    DescriptorPool pool_;
    DynamicMessageFactory factory_;
    const std::unique_ptr<util::TypeResolver> resolver_;
};

}  // namespace

struct martlet_protobuf_converter {
    const string files;
    std::once_flag once;
    std::unique_ptr<Types> types;
};

martlet_protobuf_converter *martlet_protobuf_converter_new(const void *files, size_t count) {
    return new martlet_protobuf_converter{string(static_cast<const char *>(files), count), {}, nullptr};
}

void martlet_protobuf_converter_free(martlet_protobuf_converter *converter) { delete converter; }

bool martlet_protobuf_convert(
    martlet_protobuf_converter *converter, martlet_protobuf_direction direction, const char *type, const void *input,
    size_t count, martlet_protobuf_output *output) {
    const LogSilencer silencer;
    try {
        std::call_once(converter->once, [&] { converter->types.reset(new Types(converter->files)); });
        const string bytes = count == 0 ? "" : string(static_cast<const char *>(input), count);
        Types &types = *converter->types;
        const bool to_json = direction == MARTLET_PROTOBUF_TO_JSON;
        *output = martlet::output_of(to_json ? types.to_json(type, bytes) : types.from_json(type, bytes));
        return true;
    } catch (const Refusal &refusal) {
        *output = martlet::output_of(refusal.reason);
    } catch (const std::exception &exception) {
        *output = martlet::output_of(exception.what());
    }
    return false;
}
