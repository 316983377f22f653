import Foundation
import MartletKafkaProtocol
import MartletTestSupport
import MartletTesting
import Testing

/// Compares the advertised versions with the response of Apache Kafka 4.3.1 (`Tests/Conformance/golden`), and with
/// what 4.4 adds.
@Suite struct ApiVersionsTests {
    private struct Golden: Decodable {
        struct Step: Decodable { let result: Response }
        struct Response: Decodable {
            let apiKeys: [Row]
            let supportedFeatures: [Supported]
            let finalizedFeatures: [Finalized]
        }
        struct Row: Decodable { let apiKey, minVersion, maxVersion: Int16 }
        struct Supported: Decodable { let name: String, minVersion, maxVersion: Int16 }
        struct Finalized: Decodable { let name: String, maxVersionLevel, minVersionLevel: Int16 }
        let steps: [Step]
    }

    /// A field of the file, whose names begin with a capital letter.
    private struct Key: CodingKey {
        let stringValue: String
        let intValue: Int? = nil

        init(stringValue: String) { self.stringValue = stringValue }

        init?(intValue: Int) { return nil }
    }

    private func golden() throws -> Golden.Response? {
        let file = URL(fileURLWithPath: "\(ConformanceData.folder)/golden/apiversions/api_versions_table_4.json")
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .custom { path in
            Key(stringValue: path.last.map { $0.stringValue.prefix(1).lowercased() + $0.stringValue.dropFirst() } ?? "")
        }
        return try decoder.decode(Golden.self, from: Data(contentsOf: file)).steps.first?.result
    }

    private func advertised(version: Int16) throws -> ApiVersionsResponse {
        let broker = try TestBroker()
        defer { broker.stop() }
        var request = ApiVersionsRequest()
        request.clientSoftwareName = "test"
        request.clientSoftwareVersion = "1"
        return try WireClient(port: broker.port).call(request, version: version)
    }

    @Test func everyRangeIsTheReferences() throws {
        let golden = try #require(try golden())
        let response = try advertised(version: 4)
        #expect(response.apiKeys.count == 72)
        // Kafka advertises these only with a plugin.
        let telemetry = [ApiKey.getTelemetrySubscriptions.rawValue, ApiKey.pushTelemetry.rawValue]
        for row in response.apiKeys where !telemetry.contains(row.apiKey) {
            let newVersion = Kafka44.newVersions[try #require(ApiKey(rawValue: row.apiKey)).name]
            if newVersion == 0 {
                #expect(row.minVersion == 0 && row.maxVersion == 0, "versions of \(row.apiKey)")
                continue
            }
            let reference = try #require(golden.apiKeys.first { $0.apiKey == row.apiKey })
            #expect(row.minVersion == reference.minVersion, "minimum of \(row.apiKey)")
            #expect(row.maxVersion == newVersion ?? reference.maxVersion, "maximum of \(row.apiKey)")
        }
        for feature in response.supportedFeatures {
            let reference = try #require(golden.supportedFeatures.first { $0.name == feature.name })
            #expect(feature.minVersion == reference.minVersion)
            #expect(feature.maxVersion == Kafka44.featureLevels[feature.name] ?? reference.maxVersion)
        }
        for feature in response.finalizedFeatures {
            let reference = try #require(golden.finalizedFeatures.first { $0.name == feature.name })
            #expect(feature.maxVersionLevel == reference.maxVersionLevel)
            #expect(feature.minVersionLevel == reference.minVersionLevel)
        }
        #expect(response.finalizedFeaturesEpoch >= 0)
    }

    /// Older clients cannot read a supported feature whose lowest level is 0.
    @Test func olderClientsSeeNoFeatureOfLevelZero() throws {
        #expect(try advertised(version: 3).supportedFeatures.allSatisfy { $0.minVersion > 0 })
        #expect(try advertised(version: 4).supportedFeatures.contains { $0.minVersion == 0 })
    }
}
