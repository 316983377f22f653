import MartletSASL
import Testing

struct KerberosLoginTests {
    private func login(options: String?, settings: [String: String] = [:]) throws -> KerberosLogin {
        let entry = try options.map { try JAASEntry("\(JAASEntry.kerberosModule) required \($0);") }
        return try KerberosLogin(entry: entry) { settings[$0] }
    }

    @Test func theTicketCacheComesBeforeTheKeytab() throws {
        let options =
            #"useKeyTab=true keyTab="file:/k" useTicketCache="TRUE" storeKey=true principal="ann@R" serviceName=mq"#
        let read = try login(options: options)
        #expect(read.sources == [.ticketCache(nil), .keytab("/k")])
        #expect(read.principal == "ann@R")
        #expect(read.serviceName == "mq")
    }

    @Test func withoutAnEntryTheSettingsOfLibrdkafkaCount() throws {
        #expect(try login(options: nil).sources == [.ticketCache(nil)])
        let settings = ["sasl.kerberos.keytab": "/k", "sasl.kerberos.principal": "ann"]
        #expect(try login(options: nil, settings: settings).sources == [.keytab("/k")])
    }

    @Test(
        arguments: [
            (#"keyTab="/k" principal=ann"#, [:], "useKeyTab=true"),
            ("useKeyTab=true", [:], "the option principal"),
            ("useTicketCache=true serviceName=a", ["sasl.kerberos.service.name": "b"], "serviceName is a"),
            ("useTicketCache=true", ["sasl.kerberos.ticket.renew.jitter": "nan"], "from 0 to 1"),
            (nil, ["sasl.kerberos.principal": "ann", "sasl.kerberos.keys": "1:18:s3cret!"], "key 1 is not"),
        ] as [(String?, [String: String], String)])
    func isRefused(options: String?, settings: [String: String], reason: String) {
        let error = #expect(throws: SaslError.self) { try login(options: options, settings: settings) }
        #expect(error?.description.contains(reason) == true)
        #expect(error?.description.contains("s3cret") == false)
    }

    @Test func theSettingsForAMirrorNameNoFile() throws {
        let original = try login(
            options: #"useKeyTab=true keyTab="/k" useTicketCache=true principal=ann serviceName=mq"#)
        let keys = [KerberosKey(version: 3, encryptionType: 18, bytes: [1, 2, 3])]
        var settings = ["sasl.jaas.config": "the entry"]
        original.replaceFiles(in: &settings, by: keys)
        let copy = try login(options: settings["sasl.jaas.config"], settings: settings)
        #expect(!original.isSelfContained)
        #expect(copy.isSelfContained)
        #expect(copy.sources == [.keys(keys)])
        #expect(copy.principal == "ann")
        #expect(copy.serviceName == "mq")
    }
}
