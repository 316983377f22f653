/// Options of a Java machine, as the variable `KAFKA_OPTS` has them.
package enum JavaOptions {
    /// A system property whose value is the path of a file.
    package enum FileProperty: String {
        case jaas = "java.security.auth.login.config"
        case kerberos = "java.security.krb5.conf"
    }

    /// The path that the last option `-DPROPERTY=` names; nil if there is no such option.
    package static func path(of property: FileProperty, in options: String) -> String? {
        let option = "-D\(property.rawValue)="
        let words = options.split { $0.isWhitespace || "\"'".contains($0) }
        guard let word = words.last(where: { $0.hasPrefix(option) }) else { return nil }
        // For JAAS, a second equals sign tells Java to read no other file.
        return String(word.dropFirst(option.count).trimmingPrefix("=").trimmingPrefix("file:"))
    }
}
