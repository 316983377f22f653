import MartletBytes
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// A requested change of one setting.
struct SettingChange {
    let name: String
    /// nil if the request has an unknown number.
    let operation: ConfigOperation?
    let value: String?

    /// Checks the changes of one resource, without reading its settings.
    static func check(_ changes: [SettingChange]) throws(ControllerError) {
        guard Set(changes.map { Name($0.name) }).count == changes.count else {
            throw ControllerError(.invalidRequest, "Error due to duplicate config keys")
        }
        let nulls = changes.filter { $0.value == nil && $0.operation != .delete }
        guard nulls.isEmpty else {
            let names = nulls.map(\.name).joined(separator: ", ")
            throw ControllerError(.invalidRequest, "Null value not supported for : \(names)")
        }
    }

    func apply(to texts: inout [String: String], of kind: ConfigurationResource.Kind) throws(ControllerError) {
        guard let operation else {
            throw ControllerError(.invalidRequest, nil)
        }
        switch operation {
        case .set: texts[name] = value
        case .delete: texts[name] = nil
        case .append, .subtract:
            let key = try listKey(operation, kind)
            let elements = SettingChange.elements(value ?? "")
            var list = SettingChange.elements(texts[name] ?? key.defaultText ?? "")
            if operation == .append {
                for element in elements where !list.contains(element) { list.append(element) }
            } else {
                list.removeAll(where: elements.contains)
            }
            texts[name] = list.map(\.text).joined(separator: ",")
        }
    }

    /// The elements of a setting that is a list, without the spaces around them.
    static func elements(_ text: String) -> [Name] {
        text.split(separator: ",").map { element in
            var element = element
            while element.first == " " { element.removeFirst() }
            while element.last == " " { element.removeLast() }
            return Name(String(element))
        }
    }

    /// Returns the key. Throws if its values are not lists.
    private func listKey(
        _ operation: ConfigOperation, _ kind: ConfigurationResource.Kind
    ) throws(ControllerError) -> ConfigurationKey {
        let key =
            switch kind {
            case .topic: TopicKey(rawValue: name)?.definition
            case .broker: BrokerKeys.key(name)
            // None of these keys has a list in Kafka.
            case .clientMetrics, .group: nil as ConfigurationKey?
            }
        if let key, key.type == .list { return key }
        throw ControllerError(
            .invalidConfig, "Can't \(operation.name) to key \(name) because its type is not LIST.")
    }
}
