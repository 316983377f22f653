import MartletAdminCore
import MartletArgumentParsing

/// `orders`, or `orders:0,3`.
extension PartitionSelection: ExpressibleByArgument {
    package init(argument: String) throws(InvalidArgument) {
        let parts = argument.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        let topic = String(parts[0])
        guard !topic.isEmpty else { throw InvalidArgument("must be TOPIC or TOPIC:N,N") }
        guard parts.count > 1 else {
            self.init(topic: topic, partitions: nil)
            return
        }
        var numbers: [Int32] = []
        for part in parts[1].split(separator: ",", omittingEmptySubsequences: false) {
            guard let number = Int32(part), number >= 0 else { throw InvalidArgument("must be TOPIC or TOPIC:N,N") }
            numbers.append(number)
        }
        self.init(topic: topic, partitions: numbers)
    }

    package var argumentText: String {
        partitions.map { "\(topic):\($0.map(String.init).joined(separator: ","))" } ?? topic
    }
}
