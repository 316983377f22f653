import MartletBytes
import MartletHTTPClient
import MartletObjectStorage
import MartletTestSupport
import Testing

@testable import MartletObjectStoreGateway

@Suite struct S3ResponseTests {
    private static let listing = """
        <?xml version="1.0" encoding="UTF-8"?>
        <ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
          <Prefix>env%3Dprod/data/</Prefix><KeyCount>3</KeyCount>
          <EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>
          <NextContinuationToken>a&amp;b</NextContinuationToken>
          <Contents><Key>env%3Dprod%2Fdata/1</Key><Size>5</Size><Owner><ID>x</ID></Owner></Contents>
          <Contents><Key>env%3Dprod/data/</Key><Size>0</Size></Contents>
          <Contents><Key>env%3Dprod/data/My+notes.txt</Key><Size>7</Size></Contents>
        </ListBucketResult>
        """

    private func response(_ status: Int, _ body: String = "", headers: [String: String] = [:]) -> HTTPClientResponse {
        HTTPClientResponse(status: status, headers: headers, body: Array(body.utf8))
    }

    private func failure(_ status: Int, code: String, headers: [String: String] = [:]) -> HTTPClientResponse {
        response(status, "<Error><Code>\(code)</Code></Error>", headers: headers)
    }

    private func page(in response: HTTPClientResponse) throws(ObjectStoreError) -> ObjectPage {
        try S3Response.ofList(response, below: ObjectKey("data"), storePrefix: "env=prod/")
    }

    private func expectUnexpected(sourceLocation: SourceLocation = #_sourceLocation, _ read: () throws -> Any) {
        let error = #expect(throws: ObjectStoreError.self, sourceLocation: sourceLocation) { try read() }
        if case .unexpectedResponse = error { return }
        Issue.record("the error is \(String(describing: error))", sourceLocation: sourceLocation)
    }

    @Test func aListingHasOnlyKeysThatMartletCouldHaveWritten() throws {
        let expected = ObjectPage(objects: [ListedObject(key: ObjectKey("data/1"), size: 5)], continuation: "a&b")
        #expect(try page(in: response(200, Self.listing)) == expected)
    }

    @Test func onlyTheRequestedEncryptionCounts() throws {
        let plain = response(200, headers: ["etag": "1"])
        let encrypted = response(200, headers: ["etag": "1", "x-amz-server-side-encryption": "AES256"])
        try S3Response.ofPut(encrypted, encryption: .s3Managed)
        try S3Response.ofPut(encrypted, encryption: nil)
        #expect(throws: ObjectStoreError.notEncrypted) { try S3Response.ofPut(plain, encryption: .s3Managed) }
        #expect(throws: ObjectStoreError.notEncrypted) { try S3Response.ofPut(encrypted, encryption: .kms) }
    }

    @Test func onlyADeleteMarkerWithAVersionShowsVersioning() {
        var seen = S3Observations()
        seen.add(upload: response(200, headers: ["x-amz-version-id": "1"]))
        seen.add(deletion: response(204, headers: ["x-amz-version-id": "null", "x-amz-delete-marker": "true"]))
        #expect(seen.warnings.isEmpty)
        seen.add(deletion: response(204, headers: ["x-amz-version-id": "2", "x-amz-delete-marker": "true"]))
        seen.add(deletion: response(204))
        #expect(seen.warnings == [.keepsVersions])
        seen.add(upload: response(200))
        #expect(seen.warnings.isEmpty)
    }

    @Test func warningsOfLifecycleRulesEndWithTheirCause() throws {
        let plain = try page(in: response(200, Self.listing))
        let archived = Self.listing.replacing("<Owner>", with: "<StorageClass>GLACIER</StorageClass><Owner>")
        var seen = S3Observations()
        seen.add(upload: response(200, headers: ["x-amz-expiration": "rule-id=\"old\""]))
        seen.add(try page(in: response(200, archived)), below: ObjectKey("data"), isFirst: true)
        seen.add(plain, below: ObjectKey("data"), isFirst: false)
        seen.add(plain, below: ObjectKey("points"), isFirst: true)
        #expect(seen.warnings == [.expiresObjects, .hasArchivedObjects])
        seen.add(upload: response(200))
        seen.add(plain, below: ObjectKey("data"), isFirst: true)
        #expect(seen.warnings.isEmpty)
    }

    @Test func onlyAnObjectItselfShowsItsTierOfIntelligentTiering() throws {
        let tiered = Self.listing.replacing("<Owner>", with: "<StorageClass>INTELLIGENT_TIERING</StorageClass><Owner>")
        var seen = S3Observations()
        seen.add(try page(in: response(200, tiered)), below: ObjectKey("data"), isFirst: true)
        #expect(seen.warnings == [.mayArchiveObjects])
        seen.add(ObjectKey("data/1"), isArchived: true)
        #expect(seen.warnings == [.hasArchivedObjects])

        var headers = ["etag": "1", "x-amz-storage-class": "INTELLIGENT_TIERING"]
        #expect(S3Response.isArchived(head: response(200, headers: headers)) == false)
        headers["x-amz-archive-status"] = "ARCHIVE_ACCESS"
        #expect(S3Response.isArchived(head: response(200, headers: headers)) == true)
        #expect(S3Response.isArchived(head: response(403)) == nil)
        #expect(S3Response.isArchived(get: response(403, "<Error><Code>InvalidObjectState</Code></Error>")))
    }

    @Test func aListingThatIsCutOffAnywhereFails() {
        for length in 0..<Self.listing.count {
            expectUnexpected { try page(in: response(200, String(Self.listing.prefix(length)))) }
        }
    }

    @Test(arguments: [
        "", "<IsTruncated>true</IsTruncated>", "<IsTruncated>true</IsTruncated><NextMarker>a</NextMarker>",
        "<IsTruncated>false</IsTruncated><Contents><Key>env=prod/data-dlq/1</Key><Size>1</Size></Contents>",
        "<IsTruncated>false</IsTruncated><Contents><Key>env=prod/data/1</Key><Size>-1</Size></Contents>",
        "<IsTruncated>false</IsTruncated><KeyCount>5</KeyCount>",
    ])
    func aDoubtfulListingFails(content: String) {
        let listing = "<ListBucketResult><Prefix>env=prod/data/</Prefix>\(content)</ListBucketResult>"
        expectUnexpected { try page(in: response(200, listing)) }
    }

    @Test func theListingOfAnotherPrefixFails() throws {
        func emptyListing(of prefix: String) -> HTTPClientResponse {
            response(
                200, "<ListBucketResult><Prefix>\(prefix)</Prefix><IsTruncated>false</IsTruncated></ListBucketResult>")
        }

        #expect(try page(in: emptyListing(of: "env=prod/data/")).objects.isEmpty)
        expectUnexpected { try page(in: emptyListing(of: "env=prod/points/")) }
    }

    @Test func aWholeObjectHasItsLengthAndItsETag() throws {
        func read(_ body: String, _ headers: [String: String]) throws -> [UInt8] {
            try S3Response.ofGet(response(200, body, headers: headers), range: nil)
        }

        #expect(try read("abc", ["etag": "1", "content-length": "3"]).count == 3)
        #expect(try read("abc", ["etag": "1", "transfer-encoding": "chunked"]).count == 3)
        let cutOff = ObjectStoreError.unavailable("the response has no length, and may have been cut off")
        #expect(throws: cutOff) { try read("", ["etag": "1"]) }
        expectUnexpected { try read("<html/>", ["content-length": "7"]) }
    }

    @Test func onlyS3sOwnWordMeansThatAnObjectIsAbsent() throws {
        #expect(throws: ObjectStoreError.noSuchObject) {
            try S3Response.ofGet(failure(404, code: "NoSuchKey"), range: nil)
        }
        try S3Response.ofDelete(failure(404, code: "NoSuchKey"))
        #expect(throws: ObjectStoreError.noSuchBucket) { try S3Response.ofDelete(failure(404, code: "NoSuchBucket")) }
        expectUnexpected { try S3Response.ofGet(response(404, "<html>Not Found</html>"), range: nil) }
        expectUnexpected { try S3Response.ofDelete(response(404)) }
        expectUnexpected { try page(in: failure(404, code: "NoSuchKey")) }
    }

    @Test func aWebServersSuccessIsNoneOfS3() throws {
        try S3Response.ofPut(response(200, headers: ["etag": "\"1\""]))
        expectUnexpected { try S3Response.ofPut(response(200, "<html>Welcome</html>")) }
        expectUnexpected { try S3Response.ofPut(response(200, "<html>Welcome</html>", headers: ["etag": "\"1\""])) }
        expectUnexpected { try S3Response.ofDelete(response(200, "<html>Welcome</html>")) }
    }

    @Test func aRangeIsExactlyTheRequestedOne() throws {
        func read(_ status: Int, _ body: String, contentRange: String?) throws -> [UInt8] {
            var headers = ["etag": "1", "content-length": "\(body.count)"]
            headers["content-range"] = contentRange
            return try S3Response.ofGet(response(status, body, headers: headers), range: 2..<5)
        }

        #expect(try read(206, "cde", contentRange: "bytes 2-4/9") == Array("cde".utf8))
        #expect(try read(200, "cde", contentRange: "bytes 2-4/9") == Array("cde".utf8))
        #expect(throws: ObjectStoreError.rangeNotSatisfiable) { try read(206, "cd", contentRange: "bytes 2-3/4") }
        let cutOff = ObjectStoreError.unavailable("the response was cut off")
        #expect(throws: cutOff) { try read(206, "cd", contentRange: "bytes 2-4/9") }
        expectUnexpected { try read(206, "cde", contentRange: "bytes 4-2/9") }
        expectUnexpected { try read(200, "abcdefghi", contentRange: nil) }
        expectUnexpected { try read(206, "cde", contentRange: nil) }
        expectUnexpected { try read(206, "abc", contentRange: "bytes 0-2/9") }
        expectUnexpected { try read(206, "cdef", contentRange: "bytes 2-5/9") }
        let part = response(206, "cde", headers: ["content-range": "bytes 2-4/9"])
        expectUnexpected { try S3Response.ofGet(part, range: nil) }
    }

    @Test func errorsAreToldApart() {
        let cases: [(HTTPClientResponse, ObjectStoreError)] = [
            (failure(503, code: "SlowDown"), .unavailable("503 SlowDown")),
            (response(502, "<html>Bad Gateway</html>"), .unavailable("HTTP status 502")),
            (failure(400, code: "BadDigest"), .unavailable("400 BadDigest")),
            (failure(409, code: "ExistingObjectIsDirectory"), .unavailable("409 ExistingObjectIsDirectory")),
            (failure(501, code: "NotImplemented"), .refused("501 NotImplemented")),
            (failure(400, code: "ExpiredToken"), .invalidCredentials("400 ExpiredToken")),
            (failure(403, code: "RequestTimeTooSkewed"), .clockSkew),
            (failure(400, code: "Two\nLines"), .refused("400 Two\\u000aLines")),
            (
                failure(301, code: "PermanentRedirect", headers: ["x-amz-bucket-region": "eu-west-1"]),
                .wrongRegion(expected: "eu-west-1")
            ),
        ]
        for (response, error) in cases {
            #expect(throws: error) { try S3Response.ofPut(response) }
        }
    }

    @Test func aDocumentTypeAndDeepNestingAreRefused() {
        func nested(depth: Int) -> [UInt8] {
            Array((String(repeating: "<a>", count: depth) + String(repeating: "</a>", count: depth)).utf8)
        }

        #expect(XMLNode.parse(nested(depth: 16)) != nil)
        #expect(XMLNode.parse(nested(depth: 17)) == nil)
        #expect(XMLNode.parse(Array("<!DOCTYPE a><a/>".utf8)) == nil)
    }

    @Test func changedResponsesNeverTrap() {
        var random = TestSettings.generator()
        for _ in 0..<1_000 {
            var changed = response(200, Self.listing)
            let position = Int.random(in: changed.body.indices, using: &random)
            changed.body[position] = UInt8.random(in: 0...255, using: &random)
            let keys = (try? page(in: changed))?.objects.map(\.key) ?? []
            #expect(keys.allSatisfy { $0.isBelow(ObjectKey("data")) })
        }
    }
}
