import MartletTextFormats

/// The values of the option `--add-config` of `kafka-configs`. Errors never quote them, because they may hold passwords.
package enum ConfigList {
    /// Reads `k1=v1,k2=[v1,v2]`. Square brackets protect commas and equals signs, and are not part of a value.
    ///
    /// - Throws: if an entry has no `=` or several outside of brackets, or a bracket has no partner.
    package static func entries(in text: String) throws(ToolError) -> [String: String] {
        let malformed = ToolError(
            """
            Invalid entity config: all configs to be added must be in the format "key=val" or "key=[val1,val2]" to \
            group values which contain commas.
            """)
        // For each entry, its pieces between equals signs.
        var entries: [[String]] = []
        var pieces: [String] = []
        var piece = ""
        var isInBrackets = false
        for scalar in (text + ",").unicodeScalars {
            switch scalar {
            case "[", "]":
                guard isInBrackets == (scalar == "]") else { throw malformed }
                isInBrackets.toggle()
            case "=" where !isInBrackets:
                pieces.append(piece.trimmed)
                piece = ""
            case "," where !isInBrackets:
                entries.append(pieces + [piece.trimmed])
                pieces = []
                piece = ""
            default: piece.unicodeScalars.append(scalar)
            }
        }
        while entries.count > 1, entries.last == [""] { entries.removeLast() }
        guard !isInBrackets, entries.allSatisfy({ $0.count == 2 && !$0[0].isEmpty }) else { throw malformed }
        return Dictionary(entries.map { ($0[0], $0[1]) }) { _, later in later }
    }

    /// Reads the value of a SCRAM mechanism: `password=secret`, perhaps after `iterations=8192,`.
    ///
    /// - Returns: the password, and the iterations unless the default is meant.
    /// - Throws: if the value has another form, or the password is empty.
    package static func credential(in text: String) throws(ToolError) -> (password: String, iterations: Int32?) {
        let malformed = ToolError(
            "Invalid credential property: it must be [iterations=N,password=TEXT] or [password=TEXT]")
        var field = text.splitAtEqualsSign()
        var iterations: Int32?
        if field.key == "iterations" {
            let parts = (field.value ?? "").unicodeScalars.split(separator: ",", maxSplits: 1).map { String($0) }
            guard parts.count == 2, let number = Int32(parts[0]) else { throw malformed }
            iterations = number == -1 ? nil : number
            field = parts[1].splitAtEqualsSign()
        }
        guard field.key == "password", let password = field.value, !password.isEmpty else { throw malformed }
        return (password, iterations)
    }
}
