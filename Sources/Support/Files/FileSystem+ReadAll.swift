import MartletBytes

extension FileSystem {
    /// The whole content of a small file; nil if there is none.
    package func readAll(_ path: String) throws(FileError) -> [UInt8]? {
        let file: any File
        do {
            file = try open(path, .read)
        } catch {
            if error.isMissing || error.isOfNoDirectory { return nil }
            throw error
        }
        let size = Int(try file.size())
        let bytes = MutableBuffer(uninitializedCount: size)
        let count = try file.read(into: bytes.bytes, at: 0)
        return [UInt8](bytes.bytes[..<count])
    }
}
