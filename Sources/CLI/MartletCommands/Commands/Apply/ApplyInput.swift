import Glibc
import MartletArgumentParsing
import MartletBytes
import MartletDeclarationFiles
import MartletDeclarations
import MartletPlainText
import MartletRegistryProtocol
import MartletTextFormats
import MartletYAML

/// A file of declarations with the passwords and schemas to which it refers. All of it is read before the cluster is asked anything.
struct ApplyInput {
    private static let maximumPasswordBytes = 4_096

    private let path: String
    private(set) var declarations = Declarations()
    /// One for each user who shall be present.
    private(set) var passwords: [Name: String] = [:]
    /// The body of a registration for each subject that shall be present.
    private(set) var schemas: [String: JSON] = [:]

    /// - Parameter path: `-` for standard input.
    /// - Throws: a `ValidationError` that names the line.
    init(path: String, mayRemove: Bool) throws {
        self.path = path
        do {
            let limit = YAMLNode.maximumBytes
            let text = try path == "-" ? readStandardInput(limit: limit) : readText(path, limit: limit)
            let bytes = Array(text.utf8)
            declarations = try Declarations(parsing: bytes)
            declarations.owner = declarations.owner ?? FileIdentity(ofFileAt: path).path
            // A rule that is cut off may grant access to another topic.
            if mayRemove || !declarations.acls.isEmpty, !Declarations.endsProperly(bytes), isFromPipe {
                let lastLine = bytes.count { $0 == UInt8(ascii: "\n") } + 1
                throw YAMLError(line: lastLine, "the last line has no line break, so the pipe may have been cut off")
            }
            for user in declarations.users { passwords[user.name] = try password(of: user) }
            for schema in declarations.schemas { schemas[schema.subject] = try requestBody(of: schema) }
        } catch let error as YAMLError {
            throw ValidationError(message(error.reason, line: error.line))
        } catch let error as UnreadableFile {
            throw ValidationError(error.description)
        }
    }

    /// Finds the earlier names of this file among the files that the cluster remembers.
    mutating func findFormerOwners(in cluster: ClusterState) {
        let identity = FileIdentity(ofFileAt: path)
        let known = Set((cluster.owners ?? [:]).values.joined())
        declarations.formerOwners = known.filter { $0 != declarations.owner && identity.mayHaveBeen(at: $0) }
    }

    /// Editors save files without a last line break. In a pipe, that is the only sign of a writer that has failed.
    private var isFromPipe: Bool {
        var status = stat()
        let result = path == "-" ? fstat(STDIN_FILENO, &status) : stat(path, &status)
        return result != 0 || status.st_mode & S_IFMT != S_IFREG
    }

    /// As in `shop.yaml, line 7: the reason`.
    func message(_ reason: String, line: Int) -> String {
        "\(path == "-" ? "standard input" : path), line \(line): \(reason)".onOneLine
    }

    /// No error names the file or the variable, since somebody may have put the password itself there.
    private func password(of user: UserDeclaration) throws(YAMLError) -> String? {
        func failure(_ problem: String) -> YAMLError {
            YAMLError(line: user.line, "the password of \(user.name) \(problem)")
        }
        let bytes: [UInt8]
        switch user.password {
        case nil: return nil
        case .environment(let variable):
            guard let value = getenv(variable) else { throw failure("is missing: its variable is not set") }
            bytes = Array(UnsafeRawBufferPointer(start: value, count: strlen(value)))
        case .file(let file):
            do {
                bytes = try readBytes(resolved(file), limit: ApplyInput.maximumPasswordBytes)
            } catch {
                throw failure("cannot be read from its file: \(error.reason)")
            }
        }
        guard let password = try? SavedText.string(bytes).withoutOuterBlankLines else {
            throw failure("is \(InvalidText.cause)")
        }
        guard !password.isEmpty else { throw failure("is empty") }
        warnOfOuterSpace(in: password, of: "\(user.name)")
        return password
    }

    private func requestBody(of schema: SchemaDeclaration) throws(YAMLError) -> JSON? {
        guard let file = schema.file else { return nil }
        guard let type = file.type ?? SchemaType(ofFile: file.path) else {
            throw YAMLError(
                line: schema.line, "the name '\(file.path)' does not show the kind of schema: add the key type")
        }
        do {
            return type.requestBody(text: try readText(resolved(file.path)), references: schema.references)
        } catch {
            throw YAMLError(line: schema.line, error.description)
        }
    }

    /// A relative path starts at the folder of the declarations.
    private func resolved(_ file: String) -> String {
        guard !file.hasPrefix("/"), let slash = path.lastIndex(of: "/") else { return file }
        return path[...slash] + file
    }
}
