import MartletArgumentParsing
import MartletCommandSession
import MartletSchemaClient
import MartletTopicRecords

extension SchemaDecoder {
    private static let maximumWarnings = 10

    /// A decoder that warns on standard error of the first records that it cannot decode.
    package convenience init(warningWith client: RegistryClient) {
        self.init(client)
        onMismatch = { [unowned self] in
            guard mismatchCount <= Self.maximumWarnings else { return }
            let text = "the \($0.part) at offset \($0.offset) of \($0.partition) is printed as it is: \($0.error)"
            let end = mismatchCount == Self.maximumWarnings ? "; this is the last warning" : ""
            Terminal.current().warn(text + end)
        }
    }
}
