@testable import MartletTLS

/// A store in Java's format JKS, without its first four bytes. The seeds have the password `password`.
enum KeyStores {
    static func run(_ input: inout FuzzInput) {
        let bytes = JavaKeyStore.magic + input.rest
        let source = TLSSettings.Source(setting: "ssl.keystore.location", path: "store.jks", bytes: bytes)
        func read(password: String, keyPassword: String?) -> KeyStore? {
            try? KeyStore([source], password: password, keyPassword: keyPassword)
        }
        require(read(password: "another", keyPassword: nil) == nil, "a wrong password opens the store")
        // Without a password the digest is not checked, so the entries of a changed store are reached.
        require(read(password: "", keyPassword: "another")?.keys.isEmpty != false, "a wrong password opens a key")
        let unchecked = read(password: "", keyPassword: "password")
        guard let checked = read(password: "password", keyPassword: "password") else { return }
        require(checked.keys.count == unchecked?.keys.count, "the store's password changes its keys")
    }
}
