import MartletCryptography

/// 160 random bits, as digits and letters.
func makeSecret() -> String { [UInt8].secureRandom(count: 32).map { String($0 % 32, radix: 32) }.joined() }
