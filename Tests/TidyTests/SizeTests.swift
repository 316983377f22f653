import Testing

/// Limits on the size of files, functions and types. Generated files are exempt.
struct SizeTests {
    static let maximumFileLines = 800
    static let maximumFunctionLines = 70

    @Test func noFileIsTooLong() {
        for file in Repository.swiftFiles where !file.isGenerated && file.lines > Self.maximumFileLines {
            Issue.record("\(file) has \(file.lines) lines, more than \(Self.maximumFileLines)")
        }
    }

    @Test func noFunctionIsTooLong() {
        for file in Repository.swiftFiles where !file.isGenerated {
            for function in file.functions where function.lines > Self.maximumFunctionLines {
                Issue.record(
                    """
                    \(file):\(function.line) \(function.name) has \(function.lines) lines, \
                    more than \(Self.maximumFunctionLines)
                    """)
            }
        }
    }

    /// Each new feature is tempted to add something to these.
    @Test(arguments: [
        "BrokerShard", "ClientSession", "ConnectionManager", "FetchManager", "GroupManager", "HostedPartition",
        "LocalCoordinator", "Partition", "PartitionHost", "PartitionResources", "RequestContext",
    ])
    func typesOnThePathOfARequestStaySmall(name: String) {
        var (stored, members) = (0, 0)
        for file in Repository.swiftFiles
        where (Repository.brokerModules + ["Partitions", "Replication"]).contains(file.module) {
            guard file.tokens.contains(where: { $0.text == name }) else { continue }
            var isInside = false
            for line in Repository.text(of: file.path).split(separator: "\n") {
                if line.first != " " {
                    isInside = line.prefixMatch(of: /(?:@?\w+ )*(?:class|struct|extension) (\w+)/)?.1 == name[...]
                } else if isInside,
                    let member = line.prefixMatch(of: /\s{4}((?:@?[\w()]+ )*?)(let |var |func |init\()([^=]*)/)
                {
                    members += 1
                    let isComputed = member.3.contains("{") && !member.3.contains("didSet")
                    if ["let ", "var "].contains(member.2), !member.1.contains("static"), !isComputed { stored += 1 }
                }
            }
        }
        #expect(
            (1...12).contains(stored) && members <= 40, "\(name) has \(stored) stored properties, \(members) members")
    }

    @Test func everyModuleExplainsItself() {
        for (module, folder) in Repository.modules {
            let lines = Repository.text(of: "\(folder)/README.md").split(separator: "\n")
            #expect(lines.first == "# \(module)")
            #expect(lines.count >= 2, "\(folder)/README.md says nothing about \(module)")
        }
    }
}
