import MartletObjectStorage
import Testing

@Suite struct ObjectNameTests {
    @Test(arguments: ["identity", "data/3f9a/0/17-c2e1", String(repeating: "a", count: 200)])
    func validKeys(text: String) {
        #expect(ObjectKey(validating: text)?.description == text)
    }

    @Test(arguments: [
        "", "/a", "a/", "a//b", "a/../b", "app.versions/0", "A", "a b", String(repeating: "a", count: 201),
    ])
    func invalidKeys(text: String) {
        #expect(ObjectKey(validating: text) == nil)
    }

    @Test func aPrefixEndsAtASlash() {
        #expect(ObjectKey("data/1/a").isBelow(ObjectKey("data/1")))
        #expect(!ObjectKey("data/10/a").isBelow(ObjectKey("data/1")))
        #expect(!ObjectKey("data/1").isBelow(ObjectKey("data/1")))
    }

    @Test(arguments: [
        ("s3://backups", "s3://backups/"), ("s3://backups/", "s3://backups/"),
        ("s3://my.backups/env=prod/V1", "s3://my.backups/env=prod/V1/"),
        ("file:///mnt//backups/", "file:///mnt/backups"),
    ])
    func validURLs(text: String, normalForm: String) throws {
        let url = try ObjectStoreURL(text)
        #expect(url.description == normalForm)
        #expect(try ObjectStoreURL(normalForm) == url)
    }

    @Test(arguments: [
        "backups", "gs://backups", "s3://", "s3:///a", "s3://key:secret@backups", "s3://backups//a",
        "s3://backups/../a",
        "s3://backups/a?region=b", "s3://backups/" + String(repeating: "a", count: 250), "file://backups", "file:///",
    ])
    func invalidURLs(text: String) {
        #expect(throws: ObjectStoreURL.Invalid.self) { try ObjectStoreURL(text) }
    }
}
