import MartletAuthorization
import MartletBytes
import MartletDeclarationFiles
import MartletDeclarations
import MartletMetadata
import MartletYAML
import Testing

struct DeclarationFilesTests {
    private func parse(_ text: String) throws(YAMLError) -> Declarations { try Declarations(parsing: Array(text.utf8)) }

    @Test func valuesAreSpelledAsOnTheCommandLine() throws {
        let file = try parse(
            """
            topics:
              - name: orders
                partitions: "12"
                config: {retention.ms: 7d, retention.bytes: 1KiB, cleanup.policy: [compact, delete]}
            users:
              - {name: shop, passwordEnv: SHOP}
              - {name: old, passwordFile: old.txt, state: absent}
            acls:
              - {principal: shop, role: [reader, writer], topics: 'orders.*', groups: [g], host: '::1'}
            quotas:
              - {user: shop, defaultClientId: true, limits: {producer_byte_rate: 1MiB, request_percentage: 0.5}}
            """)
        #expect(file.topics.map(\.partitionCount) == [12])
        let settings = ["retention.ms": "604800000", "retention.bytes": "1024", "cleanup.policy": "compact,delete"]
        #expect(file.topics.map(\.settings) == [settings])
        #expect(file.users.map(\.password) == [.environment(variable: "SHOP"), nil])
        #expect(
            file.acls.flatMap(\.rules).sorted().map(\.text) == [
                "allow User:shop to read topic orders.* from 0:0:0:0:0:0:0:1",
                "allow User:shop to write topic orders.* from 0:0:0:0:0:0:0:1",
                "allow User:shop to read group g from 0:0:0:0:0:0:0:1",
            ])
        let entity = ClientQuotaEntity([.init(kind: .user, name: "shop"), .init(kind: .clientId, name: nil)])
        #expect(file.quotas.map(\.entity) == [entity])
        #expect(file.quotas.map(\.limits) == [["producer_byte_rate": 1_048_576, "request_percentage": 0.5]])
    }

    @Test(arguments: [
        ("", 1, "declares nothing"),
        ("topics:\nusers: []\n", 1, "declares nothing"),
        ("topic: []\n", 1, "Did you mean topics?"),
        ("topics: orders\n", 1, "topics must be a list"),
        ("topics:\n- orders\n", 2, "a topic must be a mapping"),
        ("topics:\n- partitions: 1\n", 2, "needs the key name"),
        ("topics:\n- name: a b\n", 2, "Topic name is invalid"),
        ("topics:\n- name: a\n  partition: 3\n", 3, "Did you mean partitions?"),
        ("topics:\n- name: a\n  partitions: 0\n", 3, "from 1 to 2147483647"),
        ("topics:\n- name: a\n  replicationFactor: 40000\n", 3, "from 1 to 32767"),
        ("topics:\n- name: a\n  state: gone\n", 3, "present or absent"),
        ("topics:\n- name: a\n  config:\n    retention.ms:\n", 4, "needs a value"),
        ("topics:\n- name: a\n- name: a\n", 3, "in line 2 already"),
        ("topics:\n- name: a.b\n- name: a_b\n", 3, "differs only in . and _"),
        ("users:\n- name: a\n", 2, "either passwordFile or passwordEnv"),
        ("users:\n- {name: a, passwordEnv: A, passwordFile: a}\n", 2, "either passwordFile or passwordEnv"),
        ("users:\n- {name: a, passwordEnv: A}\n- {name: a, state: absent}\n", 3, "in line 2 already"),
        ("acls:\n- {principal: a, role: reader}\n", 2, "an ACL needs topics"),
        ("acls:\n- {principal: a, topics: t}\n", 2, "needs the key role"),
        ("acls:\n- {principal: 'Robot:a', role: reader, topics: t}\n", 2, "principal must be"),
        ("acls:\n- principal: a\n  role: writer\n  groups: [g]\n", 4, "means nothing for a group"),
        ("acls:\n- {principal: a, role: reader, topics: ['a*b']}\n", 2, "is no pattern"),
        ("acls:\n- {principal: a, role: reader, topics: t, host: 10.0.0.0/33}\n", 2, "or a subnet"),
        ("acls:\n- principal: a\n  role: admin\n  cluster: true\n  host:\n", 5, "host must be a text"),
        ("acls:\n- principal: a\n  role: admin\n  cluster: true\n  permission:\n", 5, "allow or deny"),
        ("acls:\n- {principal: a, role: reader, cluster: yes}\n", 2, "true or false"),
        ("acls:\n- {principal: a, role: reader, topics: t}\n- {principal: a, role: read, topics: t}\n", 3, "already"),
        (
            "acls:\n- {principal: a, role: read, topics: [s, t]}\n- {principal: a, role: read, topics: t, state: absent}\n",
            3, "is present in line 2"
        ),
        ("acls:\n- principal: a\n  role: reader\n  topics: s, t\n", 4, "No topic can have this name"),
        ("acls:\n- principal: 'User: a'\n  role: reader\n  topics: t\n", 2, "no space before the name"),
        ("acls:\n- {principal: a, permission: deny, role: reader, groups: 'g, h'}\n", 2, "does not separate names"),
        ("acls:\n- {principal: a, permission: deny, role: write, groups: g}\n", 2, "No request needs"),
        ("acls:\n- {principal: a, permission: deny, role: read, topics: t, host: 0.0.0.0}\n", 2, "a client's IP"),
        ("quotas:\n- {ip: '::1', state: absent}\n- {ip: '0::1', state: absent}\n", 3, "in line 2 already"),
        ("quotas:\n- {limits: {producer_byte_rate: 1}}\n", 2, "needs user, clientId or ip"),
        ("quotas:\n- {user: a}\n", 2, "needs limits"),
        ("quotas:\n- {user: a, defaultUser: true}\n", 2, "exclude each other"),
        ("quotas:\n- {user: a, ip: 10.0.0.1}\n", 2, "cannot be combined"),
        ("quotas:\n- {user: a, limits: {request_percentage: nan}}\n", 2, "a number above 0"),
        ("quotas:\n- {user: a, state: absent}\n- {user: a, state: absent}\n", 3, "in line 2 already"),
    ])
    func errorsHaveTheirLine(text: String, line: Int, words: String) throws {
        let error = try #require(throws: YAMLError.self) { try parse(text) }
        #expect(error.line == line)
        #expect(error.reason.contains(words))
    }

    @Test(arguments: [
        "users:\n- {name: a, password: s3cret}\n", "users:\n- {name: a, password:s3cret}\n",
        "users:\n- name: a\n  password: *s3cret\n", "users:\n- name: a\n  password: !s3cret\n",
        "users:\n- name: a\n  password: 's3cret\n", "s3cret\n",
    ])
    func noErrorQuotesAPassword(text: String) throws {
        let error = try #require(throws: YAMLError.self) { try parse(text) }
        #expect(!error.description.contains("s3cret"))
    }

    private func denial(of principal: String) -> String {
        "acls:\n- permission: deny\n  role: reader\n  topics: t\n  principal: \(principal)\n"
    }

    @Test(arguments: [
        "eve, mallory", "User:eve;User:mallory", "eve*", "Group:*", "'eve '", "|\n    eve", "e\u{200B}ve", "${USER}",
        "User:User:eve", "CN=eve, O=shop",
    ])
    func aDenialOfNobodyIsRefused(principal: String) throws {
        let error = try #require(throws: YAMLError.self) { try parse(denial(of: principal)) }
        #expect(error.reason.contains("would match nobody"))
    }

    @Test(arguments: ["'*'", "Group:Domain Admins", "eve@example.com", #"CN=*.example.com,O=Shop\, Inc."#, "o'hara"])
    func unusualPrincipalsCanBeDenied(principal: String) throws {
        #expect(try parse(denial(of: principal)).acls.count == 1)
    }

    @Test func aFileThatIsCutOffInALineIsNoticed() {
        #expect(Declarations.endsProperly(Array("topics:\n- state: absent\n  name: orders-old\n".utf8)))
        #expect(!Declarations.endsProperly(Array("topics:\n- state: absent\n  name: orders".utf8)))
        #expect(Declarations.endsProperly(Array(#" {"topics": [{"name": "orders"}]}"#.utf8)))
    }
}
