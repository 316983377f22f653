import MartletAdminCore
import MartletConfiguration
import MartletPlainText
import MartletServerAdmin

extension Diagnosis {
    /// Checks this machine for a broker.
    ///
    /// - Parameters:
    ///   - data: the log directories, separated by commas, for the case that there is no valid configuration.
    ///   - hasOptions: whether the user has described the broker.
    ///   - input: reads the broker's settings.
    package mutating func examineHere(data: String?, hasOptions: Bool, input: () throws -> ConfigurationInput) {
        let configuration = readConfiguration(input)
        let paths = configuration?.logDirectories ?? data?.split(separator: ",").map(String.init) ?? []
        let directories = paths.map { DirectoryFacts.read(absolutePath($0)) }
        let machine = MachineFacts.read()
        examine(machine, configuration, partitionCount: directories.reduce(0) { $0 + $1.partitionCount })
        if let configuration { examine(configuration) }
        examine(directories, configuration, now: machine.clock.now)
        if let configuration {
            examine(
                ListenerFacts.read(configuration), holders: directories.compactMap(\.holder),
                hasOptions: hasOptions)
            examine(SecurityFacts.read(configuration), now: machine.clock.now)
            for facts in KerberosFacts.read(configuration) { examine(kerberos: facts) }
        }
    }

    private mutating func readConfiguration(_ input: () throws -> ConfigurationInput) -> BrokerConfiguration? {
        do {
            return try BrokerConfiguration(try input())
        } catch let problems as ConfigurationProblems {
            examine(problems)
        } catch {
            find(
                .error, "settings.file", "--config: \(error)", why: "The broker does not start.",
                fix: "name a file that this user can read")
        }
        return nil
    }
}
