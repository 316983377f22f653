import MartletFilterLanguage

extension Needle {
    /// Also finds what JSON has escaped, such as `é` in `"caf\u00e9"`.
    func occurs(inTextOrJSON text: UnsafeRawBufferPointer?) -> Bool {
        if occurs(in: text) { return true }
        guard let unescaped = text?.withoutJSONEscapes else { return false }
        return unescaped.withUnsafeBytes { occurs(in: $0) }
    }
}
