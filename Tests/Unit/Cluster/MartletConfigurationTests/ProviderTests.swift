import Testing

@testable import MartletConfiguration

/// Placeholders are replaced or refused, and never become the value.
@Suite struct ProviderTests {
    private struct Machine: ProviderSystem {
        struct Missing: Error {}

        let files = [
            "/secrets/all": "a=old\na=from-file\nb:c=x", "/secrets/one": "from-directory", "/secrets2/one": "outside",
        ]
        let links = ["/secrets/link": "/secrets2/one", "/secrets/../secrets2/one": "/secrets2/one"]

        func read(_ path: String) throws -> String {
            guard let text = files[path] else { throw Missing() }
            return text
        }

        func realPath(_ path: String) -> String? {
            links[path] ?? (files[path] != nil || path == "/secrets" ? path : nil)
        }

        func matches(_ name: String, pattern: String) throws -> Bool {
            guard pattern.hasSuffix(".*") else { throw Missing() }
            return name.hasPrefix(pattern.dropLast(2))
        }
    }

    private static let providers = """
        config.providers=env,file,dir
        config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
        config.providers.env.param.allowlist.pattern=APP_.*
        config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
        config.providers.file.param.allowed.paths=/secrets
        config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
        config.providers.dir.param.allowed.paths=/secrets

        """

    private func settings(_ file: String, _ environment: [String: String] = [:]) throws -> BrokerSettings {
        var input = ConfigurationInput()
        input.file = ConfigurationInput.File(path: "server.properties", text: file)
        input.environment = environment.merging(
            ["APP_A": "from-env", "APP_NESTED": "${env:APP_A}", "APP_NUMBER": "7", "OTHER": "outside"]) { own, _ in own
            }
        input.providerSystem = Machine()
        return try BrokerSettings(input)
    }

    private func refusal(_ file: String) -> String {
        do {
            _ = try settings(file)
            return ""
        } catch {
            return "\(error)"
        }
    }

    @Test(arguments: [
        ("${env:APP_A}", "from-env"), ("${file:/secrets/all:a}", "from-file"),
        ("${dir:/secrets:one}", "from-directory"), ("$${env:APP_A}$ ${env:APP_NUMBER}}", "$from-env$ 7}"),
        ("${env:APP_NESTED}", "${env:APP_A}"), ("a${b", "a${b"),
    ])
    func isReplaced(_ text: String, _ value: String) throws {
        let read = try settings("ssl.key.password=\(text)\n" + Self.providers)
        #expect(read.written["ssl.key.password"]?.value == .text(value))
        #expect(read.warnings.isEmpty)
    }

    @Test(arguments: [
        ("${vault:a}", "not in config.providers"), ("${APP_A}", "nothing replaces"),
        ("${env:APP_MISSING}", "is not set"), ("${env:OTHER}", "allowlist.pattern does not match"),
        ("${env:a:APP_A}", "write ${env:NAME}"), ("${file:/secrets/all:z}", "no such key"),
        ("${file:a}", "names no file"), ("${file:/secrets/../secrets2/one:a}", "is outside"),
        ("${dir:/secrets2:one}", "is outside"), ("${dir:/secrets:link}", "is outside"),
        ("${dir:/secrets:../secrets2/one}", "no / in FILE"), ("${dir:/secrets:none}", "there is no file"),
        ("${env:APP_A}\nconfig.providers=", "not in config.providers"),
        ("${env:APP_A}\nconfig.providers.env.class=com.example.Provider", "class must be one of"),
        ("${env:OTHER}\nconfig.providers.env.param.allowlist.pattern=(", "no regular expression"),
        ("${env:APP_A}\nconfig.providers.env.param.allowlist=X", "is unknown"),
        ("${dir:/secrets:one}\nconfig.providers.dir.param.allowed.paths=secrets", "is not absolute"),
        ("x\nconfig.providers.dir.param.allowed.paths=${env:APP_A}", "cannot have a placeholder"),
    ])
    func isRefused(_ text: String, _ reason: String) {
        #expect(refusal(Self.providers + "ssl.key.password=\(text)").contains(reason))
    }

    @Test func aValueIsCheckedWithoutBeingShown() throws {
        #expect(try settings(Self.providers + "node.id=${env:APP_NUMBER}")[.nodeId] == 7)
        let text = refusal(Self.providers + "node.id=${env:APP_A}")
        #expect(text.contains("Invalid value ${env:APP_A}") && !text.contains("from-env"))
    }

    @Test func onlyTheValueInEffectIsResolved() throws {
        let read = try settings(
            "node.id=${none:a}\nbroker.rack=a",
            [
                "MARTLET_NODE_ID": "3", "MARTLET_BROKER_RACK": "${e:APP_A}", "MARTLET_CONFIG_PROVIDERS": "e",
                "MARTLET_CONFIG_PROVIDERS_E_CLASS": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
            ])
        #expect(read[.nodeId] == 3 && read[.brokerRack] == "from-env")
    }

    @Test(arguments: [
        ("listener.name.ssl.ssl.key.password", "${env:APP_A}"), ("config.providers", "env"),
        ("config.providers.env.param.allowlist.pattern", ".*"),
    ])
    func noRequestUsesAProvider(_ name: String, _ text: String) throws {
        let live = LiveSettings(settings: try settings(Self.providers))
        #expect(throws: SettingRefusal.self) { try live.check([name: text], isForAllBrokers: false) }
    }
}
