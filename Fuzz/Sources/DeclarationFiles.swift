import MartletDeclarationFiles
import MartletDeclarations
import MartletYAML

/// A file of `martlet apply`, and its plan for a cluster that has each of its topics and nothing else.
enum DeclarationFiles {
    static func run(_ bytes: UnsafeRawBufferPointer) {
        let declarations: Declarations
        do throws(YAMLError) {
            declarations = try Declarations(parsing: Array(bytes))
        } catch {
            require((1...bytes.count + 2).contains(error.line), "an error lies outside of its file")
            return
        }
        var cluster = ClusterState()
        for topic in declarations.topics {
            cluster.topics[topic.name] = ClusterState.Topic(partitionCount: 1, replicationFactor: 1)
        }
        for change in Plan(for: declarations, in: cluster, prunes: true).changes {
            let names: [String]
            switch change.action {
            case .deleteTopic(let name): names = [name]
            case .deleteQueue(let queue): names = [queue.topic, queue.deadLetterTopic]
            default: continue
            }
            let isAbsent = declarations.topics.allSatisfy { !names.contains($0.name) || $0.presence == .absent }
            require(isAbsent && change.risks == [.deletion], "a topic is deleted without being asked for")
        }
    }
}
