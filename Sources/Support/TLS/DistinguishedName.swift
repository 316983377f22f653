import CMartletOpenSSL

/// Writes names by RFC 2253 in the way of Java's `X500Principal.getName`, since ACLs and mapping rules that were made
/// for Kafka depend on each character. OpenSSL's own form has more keywords and fewer escapes.
package enum DistinguishedName {
    private static let keywords = [
        NID_commonName: "CN", NID_countryName: "C", NID_localityName: "L", NID_stateOrProvinceName: "ST",
        NID_organizationName: "O", NID_organizationalUnitName: "OU", NID_streetAddress: "STREET",
        NID_domainComponent: "DC", NID_userId: "UID",
    ]
    private static let textTypes = [
        V_ASN1_PRINTABLESTRING, V_ASN1_T61STRING, V_ASN1_IA5STRING, V_ASN1_BMPSTRING, V_ASN1_UTF8STRING,
    ]

    /// Returns nil if the bytes are no name in DER.
    package static func text(der: [UInt8]) -> String? {
        der.withUnsafeBufferPointer { bytes in
            var start = bytes.baseAddress
            guard let name = d2i_X509_NAME(nil, &start, bytes.count) else { return nil }
            defer { X509_NAME_free(name) }
            return text(of: name)
        }
    }

    static func text(of name: OpaquePointer?) -> String {
        let entries = (0..<X509_NAME_entry_count(name)).compactMap { X509_NAME_get_entry(name, $0) }
        return Dictionary(grouping: entries) { X509_NAME_ENTRY_set($0) }.sorted { $0.key > $1.key }
            .map { $0.value.map(attribute).joined(separator: "+") }.joined(separator: ",")
    }

    private static func attribute(_ entry: OpaquePointer) -> String {
        let type = X509_NAME_ENTRY_get_object(entry)
        let value = X509_NAME_ENTRY_get_data(entry)
        let keyword = keywords[OBJ_obj2nid(type)]
        if let keyword, textTypes.contains(ASN1_STRING_type(value)),
            let bytes = OpenSSL.bytes({ ASN1_STRING_to_UTF8(&$0, value) }),
            let text = String(validating: escaped(bytes), as: UTF8.self)
        {
            return "\(keyword)=\(text)"
        }
        let encoded = OpenSSL.bytes { i2d_ASN1_PRINTABLE(value, &$0) } ?? []
        return "\(keyword ?? numbers(of: type))=#"
            + encoded.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    private static func numbers(of type: OpaquePointer?) -> String {
        let size = max(OBJ_obj2txt(nil, 0, type, 1), 0) + 1
        var text = [UInt8](repeating: 0, count: Int(size))
        OBJ_obj2txt(&text, size, type, 1)
        return String(decoding: text.dropLast(), as: UTF8.self)
    }

    private static func escaped(_ bytes: [UInt8]) -> [UInt8] {
        let first = bytes.firstIndex { !" \r".utf8.contains($0) } ?? bytes.count
        let last = bytes.lastIndex { !" \r".utf8.contains($0) } ?? 0
        return bytes.enumerated().flatMap { index, byte -> [UInt8] in
            if byte == 0 { return Array(#"\00"#.utf8) }
            let isSpecial = index < first || index > last || ",=+<>#;\"\\".utf8.contains(byte)
            return isSpecial ? [UInt8(ascii: "\\"), byte] : [byte]
        }
    }
}
