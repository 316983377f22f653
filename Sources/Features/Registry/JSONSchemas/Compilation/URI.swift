import MartletTextFormats

/// A URI reference without its fragment (RFC 3986). Any text is taken, since names of references are often not URIs.
struct URI: Hashable {
    /// With its colon; empty if there is none.
    private var scheme: ArraySlice<UInt8> = []
    /// With its two slashes; empty if there is none.
    private var authority: ArraySlice<UInt8> = []
    private var path: ArraySlice<UInt8>
    /// With its question mark; empty if there is none.
    private var query: ArraySlice<UInt8>

    private static let slash = UInt8(ascii: "/")

    init(_ text: String) {
        let bytes = Array(text.utf8.prefix { $0 != UInt8(ascii: "#") })
        path = bytes.prefix { $0 != UInt8(ascii: "?") }
        query = bytes[path.endIndex...]
        if let colon = path.prefix(while: { $0 != URI.slash }).firstIndex(of: UInt8(ascii: ":")) {
            scheme = path[...colon]
            path = path[(colon + 1)...]
        }
        if path.starts(with: "//".utf8) {
            let end = path.dropFirst(2).firstIndex(of: URI.slash) ?? path.endIndex
            authority = path[..<end]
            path = path[end...]
        }
    }

    /// What follows `#`, percent-decoded.
    static func fragment(of text: String) -> [UInt8] {
        let fragment = text.utf8.drop { $0 != UInt8(ascii: "#") }.dropFirst()
        return PercentEncoding.decode(fragment)
    }

    var byteCount: Int { scheme.count + authority.count + path.count + query.count }

    var isEmpty: Bool { byteCount == 0 }

    /// The path, if the URI is at json-schema.org.
    var specificationPath: String? {
        authority.elementsEqual("//json-schema.org".utf8) ? String(decoding: path, as: UTF8.self) : nil
    }

    /// The target of `reference` with this URI as the base (section 5.2.2).
    func resolving(_ reference: URI) -> URI {
        var target = reference
        if reference.scheme.isEmpty { target.scheme = scheme }
        if reference.scheme.isEmpty, reference.authority.isEmpty {
            target.authority = authority
            if reference.path.isEmpty {
                target.path = path
                if reference.query.isEmpty { target.query = query }
            } else if reference.path.first != URI.slash {
                let root: ArraySlice<UInt8> = authority.isEmpty ? [] : [URI.slash]
                target.path = (path.lastIndex(of: URI.slash).map { path[...$0] } ?? root) + reference.path
            }
        }
        target.removeDotSegments()
        return target
    }

    /// A relative path keeps its leading `..`, so that `../a.json` and `a.json` stay different names.
    private mutating func removeDotSegments() {
        let here = ArraySlice(".".utf8)
        let parent = ArraySlice("..".utf8)
        let segments = path.split(separator: URI.slash, omittingEmptySubsequences: false)
        var kept: [ArraySlice<UInt8>] = []
        for segment in segments where segment != here {
            if segment != parent || kept.isEmpty || kept.last == parent {
                kept.append(segment)
            } else if kept != [[]] {
                kept.removeLast()
            }
        }
        if segments.last == here || segments.last == parent { kept.append([]) }
        path = ArraySlice(kept.joined(separator: [URI.slash]))
    }
}
