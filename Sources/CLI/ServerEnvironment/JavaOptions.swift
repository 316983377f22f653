/// Options of a Java machine, as the variable `KAFKA_OPTS` has them.
package enum JavaOptions {
    /// The path of the JAAS file that they name; nil if they name none.
    package static func jaasFile(in options: String) -> String? {
        let option = "-Djava.security.auth.login.config="
        let words = options.split { $0.isWhitespace || "\"'".contains($0) }
        guard let word = words.last(where: { $0.hasPrefix(option) }) else { return nil }
        return String(word.dropFirst(option.count).trimmingPrefix("=").trimmingPrefix("file:"))
    }
}
