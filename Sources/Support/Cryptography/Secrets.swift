import CMartletOpenSSL

extension [UInt8] {
    /// Bytes that nobody can predict, for keys, salts and nonces.
    public static func secureRandom(count: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        let isFilled = RAND_bytes(&bytes, Int32(count)) == 1
        precondition(isFilled, "the system has no randomness")
        return bytes
    }

    /// Compares in a time that depends on the lengths alone.
    public func equalsInConstantTime(_ other: [UInt8]) -> Bool {
        count == other.count && CRYPTO_memcmp(self, other, count) == 0
    }
}
