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
            guard case .deleteTopic(let name) = change.action else { continue }
            let isAbsent = declarations.topics.allSatisfy { $0.name != name || $0.presence == .absent }
            require(isAbsent && change.risks == [.deletion], "a topic is deleted without being asked for")
        }
    }
}
