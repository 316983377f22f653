import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletOfflineTools
import MartletTextFormats

/// For the commands that work in the operator's directory of a cluster.
struct ClusterDirectoryOptions: ParsableArguments {
    @Argument(valueName: "DIRECTORY", kind: .directory, help: "The cluster's directory, which has its name.")
    var directory: String
    @OptionGroup var output: OutputOptions

    func open() throws -> ClusterDirectory { try ClusterDirectory(path: directory) }

    /// Prints the commands that bring the folders of these machines into effect.
    ///
    /// - Parameter afterwards: sentences and commands for what follows the installation.
    func report(result: String, install hosts: [String], afterwards: [String] = []) throws {
        var lines = ["Copy each folder to its machine, and install it there:"]
        for host in hosts {
            let destination = host.contains(":") ? "[\(host)]" : host
            let folder = directory.hasSuffix("/") ? directory + host : "\(directory)/\(host)"
            lines.append(
                "    scp -r \(folder) root@\(destination): && ssh root@\(host) martlet machine install \(host)")
        }
        let text = (lines + afterwards).map { "\($0)\n" }.joined()
        try Terminal.current().write(output.choose(text, result: result, ["install": .strings(hosts)]))
    }
}
