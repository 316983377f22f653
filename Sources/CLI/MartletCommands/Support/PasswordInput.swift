import Glibc
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletTextFormats

/// Asks for a password on a terminal, or else reads the first line of standard input that is not blank.
func readPassword(of user: String) throws -> String {
    let isAsked = Terminal.current().isInputInteractive
    let bytes = isAsked ? ask("Password for \(user.printable): ") : readUpToFirstNonblankLine()
    guard !TypedLine.mayBeCut(byteCount: bytes.count) else {
        throw ValidationError("the password \(TypedLine.refusal)")
    }
    guard let password = try? SavedText.string(bytes).firstNonblankLine else {
        throw ValidationError("the password on standard input is \(InvalidText.cause)")
    }
    guard !password.isEmpty else { throw ValidationError("the password is empty") }
    guard !isAsked || ask("Once more: ") == bytes else { throw ValidationError("the passwords differ") }
    warnOfOuterSpace(in: password, of: user)
    return password
}

/// Windows' `echo secret > file` writes a space, which no editor shows.
func warnOfOuterSpace(in password: String, of user: String) {
    guard password != password.trimmed else { return }
    Terminal.current().warn("the password of \(user) begins or ends with a space, which is a part of it")
}

private func ask(_ prompt: String) -> [UInt8] {
    getpass(prompt).map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) } ?? []
}

/// It does not wait for the end of the input, which the writer of a pipe may keep open.
private func readUpToFirstNonblankLine() -> [UInt8] {
    var line: [UInt8] = []
    while let byte = UInt8(exactly: getchar()) {
        if byte != UInt8(ascii: "\n") {
            line.append(byte)
        } else if (try? SavedText.string(line).firstNonblankLine) == "" {
            line = []
        } else {
            break
        }
    }
    return line
}
