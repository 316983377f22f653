import MartletArgumentParsing
import MartletCommandSession
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletOfflineTools

struct ClusterInitCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "init",
            abstract: "Write the keys and settings of a new cluster, with a folder for each machine",
            discussion: """
                The cluster gets TLS, logins, ACLs, the console, and three replicas of which two have to be in sync. Each \
                machine runs a broker, and the first three also run etcd. Copy each folder to its machine, run 'martlet \
                machine install' there, and then run 'martlet cluster finish' here. A repeated call keeps all keys, and \
                changes only the settings that you give it.

                Keep the directory secret, and back it up. You need it to add or replace a machine and to renew certificates.
                """,
            examples: [
                Example("three machines", "martlet cluster init production m1.example m2.example m3.example"),
                Example(
                    "with a continuous backup",
                    "martlet cluster init production 10.0.0.1 10.0.0.2 10.0.0.3 --bucket s3://backups/production"),
            ], seeAlso: ["martlet machine install", "martlet cluster finish", "martlet secure"])
    }

    @OptionGroup var options: ClusterDirectoryOptions
    @Argument(isRequired: true, valueName: "HOST", help: "The names or addresses by which clients reach the machines.")
    var hosts: [String]
    @Option(name: .customLong("set"), valueName: "KEY=VALUE", help: "A setting for all brokers.")
    var settings: [SettingArgument]
    @Option(valueName: "URL", help: "Where the backup goes: s3://BUCKET/PREFIX.")
    var bucket: ObjectStoreURL?
    @Option(
        valueName: "FILE", kind: .file,
        help: "The brokers' keys for the bucket, in the format of ~/.aws/credentials. (default: the machines' role)")
    var bucketCredentials: String?
    @OptionGroup(title: "Options of the bucket") var bucketOptions: ObjectStoreOptions
    @OptionGroup(title: "An existing etcd, in place of one on the machines") var etcd: ExistingEtcdOptions

    func validate() throws {
        guard hosts.count >= 3 else {
            throw ValidationError(
                "give a directory and at least three hosts", hint: "'martlet secure' sets up a single broker.")
        }
        guard bucket != nil || (bucketCredentials == nil && bucketOptions.brokerSettings.isEmpty) else {
            throw ValidationError("the options of the bucket need --bucket")
        }
    }

    func run() throws {
        var initialization = ClusterInitialization(path: options.directory, hosts: hosts)
        guard Profiles.isValid(name: initialization.name) else {
            throw ValidationError(
                "the directory's name '\(initialization.name)' names the cluster, so it may only have letters, digits, - and _"
            )
        }
        let bucketLines = bucket.map { ["martlet.remote.url=\($0)"] + bucketOptions.brokerSettings } ?? []
        let bucketSettings = try bucketLines.map { try SettingArgument(argument: $0) }
        initialization.settings = (bucketSettings + settings).map { (key: $0.key, value: $0.value) }
        initialization.bucketCredentials = bucketCredentials
        initialization.existingEtcd = try etcd.read()
        try initialization.run()
        try options.report(
            result: "initialized", install: hosts,
            afterwards: [
                "Then wait until the cluster serves:", "    martlet cluster finish \(options.directory)",
                "Keep \(options.directory) secret, and back it up: it has the cluster's keys and the password of admin.",
            ])
    }
}
