import Testing

@testable import MartletConfiguration

/// What a shell or another file format would understand never becomes a part of a setting in silence.
struct StraySyntaxTests {
    private struct Machine: ProviderSystem {
        func read(_ path: String) -> String { "" }
        func realPath(_ path: String) -> String? { path == "~/old" ? "/srv/~/old" : nil }
        func matches(_ name: String, pattern: String) -> Bool { false }
    }

    private func settings(_ file: String) throws(ConfigurationProblems) -> BrokerSettings {
        var input = ConfigurationInput()
        input.file = ConfigurationInput.File(path: "server.properties", text: file)
        input.providerSystem = Machine()
        return try BrokerSettings(input)
    }

    @Test(arguments: [
        (#"log.dirs="/data""#, "quotes"), (#"log.dirs='/a,/b'"#, "quotes"), ("log.dir=“/data”", "quotes"),
        ("log.dirs=/data # the large disk", "comment"), ("log.dirs=~/data", "~"), ("log.dirs=$HOME/data", "$VARIABLE"),
        (#"log.dirs=C:\temp"#, "control character"), ("log.dirs=", "is empty"),
        ("martlet.metadata.store=http://etcd:2379/prod # ours", "comment"),
        ("\u{FEFF}log.dirs=/data", "invisible"), ("\u{A0}log.retention.hours=8760", "invisible"),
        (#""log.dirs"=/data"#, "quotes"), (#"num.partitions="3""#, "quotes"), ("num.partitions=3 # three", "comment"),
        ("log.retention.ms=7d", "units"), ("log.dris=/data", "Did you mean log.dir"),
        ("log_retention_hours=8760", "Did you mean log.retention.hours?"), ("set log.dirs=/data", "the word set"),
        ("log.retention.hour=8760\nlog.retention.hours=168", "Did you mean log.retention.hours?"),
        ("listener.name.ssl.ssl.client.aut=required", "Did you mean listener.name.ssl.ssl.client.auth?"),
    ])
    func whatCannotBeMeantIsRefusedWithItsCause(line: String, cause: String) {
        let error = #expect(throws: ConfigurationProblems.self) { try settings(line) }
        #expect(error?.problems.count == 1)
        #expect(error?.description.contains("server.properties:1") == true)
        #expect(error?.description.contains(cause) == true)
    }

    @Test(arguments: ["log.dirs=~/old", #"broker.rack="a""#])
    func aDirectoryThatExistsAndOtherTextsGetAWarning(line: String) throws {
        #expect(try settings(line).warnings.count == 1)
    }

    @Test(arguments: [
        "auto.create.topics.enabled=true", "num.partition=3\nnum.partitions=3", "num.io.thread=3", "broker.ip=10.0.0.1",
        ";log.dirs=/old", "// log.dirs=/old", "confluent.license=x", "host.name=a", "port=9092",
        "delete.retention.ms=5",
    ])
    func anUnknownKeyThatIsNoMistakeOrChangesNothingGetsAWarning(text: String) throws {
        #expect(try settings(text).warnings.map(\.kind) == [.unknownKey])
    }

    @Test func aMisspeltVariableIsRefused() {
        var input = ConfigurationInput()
        input.environment = ["MARTLET_METADATA_STOR": "etcd://a/orders", "MARTLET_LOG_RETENTON_MS": "5"]
        let error = #expect(throws: ConfigurationProblems.self) { try BrokerSettings(input) }
        #expect(error?.problems.map(\.suggestion) == ["MARTLET_LOG_RETENTION_MS", "MARTLET_METADATA_STORE"])
    }

    @Test(arguments: ["log.dirs=/mnt/disk#1,/mnt/Ann's data", "log.dirs=\nlog.dir=/data", #"ssl.key.password="a" #b"#])
    func ordinaryValuesAreTaken(text: String) throws {
        #expect(try settings(text).warnings == [])
    }
}
