import MartletMetadata
import Testing

@Suite struct MirrorSettingsTests {
    /// The others are sent back in a mirror's status, which earlier versions could not read then.
    @Test func onlySecretsMayBeLongerThanAStringOfTheProtocol() throws {
        let valid = ["bootstrap.servers": "source:9092", "topics": "t"]
        let long = Array(repeating: "t", count: 20_000).joined(separator: ",")
        _ = try MirrorSettings(valid.merging(["ssl.truststore.certificates": long]) { $1 })
        let error = #expect(throws: InvalidMirror.self) { try MirrorSettings(valid.merging(["topics": long]) { $1 }) }
        #expect(error?.description == "topics is longer than 32767 bytes")
    }
}
