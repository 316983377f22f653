/// Where a store is: `s3://BUCKET/PREFIX` or `file:///DIRECTORY`.
public enum ObjectStoreURL: Sendable, Equatable {
    case s3(S3Location)
    /// An absolute path without a slash at its end.
    case directory(path: String)

    /// Why a text is no URL of a store.
    public struct Invalid: Error, Equatable, CustomStringConvertible {
        public let description: String
    }

    /// Reads a URL. As with AWS's tools, it is taken literally: a `%` is no escape.
    ///
    /// - Throws: if the scheme is unknown, or the bucket, the prefix or the path is not valid.
    public init(_ text: String) throws(Invalid) {
        if text.hasPrefix("s3://") {
            self = .s3(try S3Location(bucketAndPrefix: text.dropFirst("s3://".count)))
        } else if text.hasPrefix("file://") {
            let path = text.dropFirst("file://".count)
            let names = path.split(separator: "/")
            guard path.hasPrefix("/"), !names.isEmpty else {
                throw Invalid(description: "a directory needs its absolute path, as in file:///mnt/backups")
            }
            self = .directory(path: "/" + names.joined(separator: "/"))
        } else {
            throw Invalid(description: "it has to be s3://BUCKET/PREFIX or file:///DIRECTORY")
        }
    }
}

extension ObjectStoreURL: CustomStringConvertible {
    public var description: String {
        switch self {
        case .s3(let location): "s3://\(location.bucket)/\(location.prefix)"
        case .directory(let path): "file://\(path)"
        }
    }
}

/// A bucket, and the part of it that Martlet uses.
public struct S3Location: Sendable, Equatable {
    /// The most bytes of a prefix; see `ObjectKey.longest`.
    private static let longestPrefix = 250

    public let bucket: String
    /// What stands before each key. It is empty, or ends with a slash.
    public let prefix: String

    fileprivate init(bucketAndPrefix text: Substring) throws(ObjectStoreURL.Invalid) {
        let path = text.hasSuffix("/") ? text.dropLast() : text
        let segments = path.split(separator: "/", omittingEmptySubsequences: false)
        bucket = String(segments.first ?? "")
        prefix = segments.dropFirst().map { "\($0)/" }.joined()
        guard Self.isValid(segment: bucket[...], punctuation: "-_.") else {
            throw .init(description: "the name of a bucket consists of letters, digits and the characters - _ .")
        }
        guard segments.dropFirst().allSatisfy({ Self.isValid(segment: $0, punctuation: "-_.=") }) else {
            throw .init(description: "the folders of a prefix consist of letters, digits and the characters - _ . =")
        }
        guard prefix.utf8.count <= Self.longestPrefix else {
            throw .init(description: "the prefix is longer than \(Self.longestPrefix) characters")
        }
    }

    /// HTTP clients and proxies resolve `.` and `..` in a path, so these would name another place than they seem to.
    private static func isValid(segment: Substring, punctuation: String) -> Bool {
        guard !["", ".", ".."].contains(segment) else { return false }
        return segment.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || punctuation.contains($0)) }
    }
}
