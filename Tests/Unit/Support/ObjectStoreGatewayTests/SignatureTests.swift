import MartletCryptography
import Testing

@testable import MartletObjectStoreGateway

/// The four examples of "Signature Calculations for the Authorization Header" in Amazon S3's API reference.
@Suite struct SignatureTests {
    private func authorization(
        method: String = "GET", path: String = "/", query: [String: String] = [:], headers: [String: String] = [:],
        body: String = ""
    ) -> String {
        let credentials = AWSCredentials(
            accessKeyID: "AKIAIOSFODNN7EXAMPLE", secretAccessKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
        var request = SignatureV4.Request(
            method: method, path: path, query: query, headers: headers,
            payloadHash: HashFunction.sha256.digest(of: Array(body.utf8)))
        request.headers["host"] = "examplebucket.s3.amazonaws.com"
        let signature = SignatureV4(credentials: credentials, region: "us-east-1", time: 1_369_353_600_999)
        return signature.signedHeaders(of: request).first { $0.name == "authorization" }?.value ?? ""
    }

    @Test func getObject() {
        let expected =
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            + "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
            + "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
        #expect(authorization(path: "/test.txt", headers: ["range": "bytes=0-9"]) == expected)
    }

    @Test func putObject() {
        let headers = ["date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY"]
        let header = authorization(
            method: "PUT", path: "/test%24file.text", headers: headers, body: "Welcome to Amazon S3.")
        #expect(header.hasSuffix("=98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"))
    }

    @Test func parameterWithoutValue() {
        let header = authorization(query: ["lifecycle": ""])
        #expect(header.hasSuffix("=fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"))
    }

    @Test func listObjects() {
        let header = authorization(query: ["prefix": "J", "max-keys": "2"])
        #expect(header.hasSuffix("=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"))
    }
}
