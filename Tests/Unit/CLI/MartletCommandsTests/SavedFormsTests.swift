import Foundation
import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletClient
import MartletConfiguration
import MartletDeclarations
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletOfflineTools
import MartletPlainText
import MartletTestSupport
import MartletTextFormats
import Testing

@testable import MartletCommandSession
@testable import MartletCommands
@testable import MartletKafkaTools
@testable import MartletObjectStoreGateway
@testable import MartletRecordStreams

/// A way in which programs save a text.
private enum SavedForm: CaseIterable {
    case clean, byteOrderMark, crlf, markAndCRLF, blankLastLine, lastLineOfSpaces, noLastLineBreak
    case utf16, utf16BigEndian, utf16WithoutMark, latin1

    /// Returns nil if the encoding lacks a character of the text.
    func bytes(of text: String) -> [UInt8]? {
        let withCRLF = text.replacing("\n", with: "\r\n")
        return switch self {
        case .clean: Array(text.utf8)
        case .byteOrderMark: Array("\u{FEFF}\(text)".utf8)
        case .crlf: Array(withCRLF.utf8)
        case .markAndCRLF: Array("\u{FEFF}\(withCRLF)".utf8)
        case .blankLastLine: Array("\(withCRLF)\r\n".utf8)
        case .lastLineOfSpaces: Array("\(text)  \n".utf8)
        case .noLastLineBreak: Array(text.utf8.dropLast())
        case .utf16: "\u{FEFF}\(withCRLF)".data(using: .utf16LittleEndian).map(Array.init)
        case .utf16BigEndian: "\u{FEFF}\(withCRLF)".data(using: .utf16BigEndian).map(Array.init)
        case .utf16WithoutMark: withCRLF.data(using: .utf16LittleEndian).map(Array.init)
        case .latin1: withCRLF.data(using: .isoLatin1).map(Array.init)
        }
    }
}

/// Something that reads a file. Its first line has a word, which has to come out unchanged.
private enum Reader: CaseIterable {
    case brokerSettings, clientSettings, toolProperties, swiftClientProperties, provider
    case password, declarations, declaredPassword, schema, offsets, records, body, profiles, awsProfile

    var readsProperties: Bool {
        [.brokerSettings, .clientSettings, .toolProperties, .swiftClientProperties].contains(self)
    }

    func text(with word: String) -> String {
        switch self {
        case .brokerSettings: "broker.rack=\(word)\nnum.partitions=3\n"
        case .clientSettings, .toolProperties, .swiftClientProperties: "client.id=\(word)\nbootstrap.servers=a:1\n"
        case .provider, .password, .declaredPassword, .records: "\(word)\n"
        case .declarations: "topics: [{name: t, config: {note: '\(word)'}}]\n"
        case .schema, .body: "{\"doc\": \"\(word)\",\n \"type\": \"string\"}\n"
        case .offsets: "\(word),0,7\n"
        case .profiles: "current = '\(word)' # for now\n[a] # the first\nbootstrap = \"a#1:1\" # \"\n"
        case .awsProfile: "[default] # \(word)\nregion = \(word)\n"
        }
    }

    func word(in file: URL) throws -> String? {
        let path = file.path
        switch self {
        case .brokerSettings: return try rack(["--config", path])
        case .clientSettings: return try ClientSettings(path: path)["client.id"]
        case .toolProperties: return try ToolProperties(file: path).remaining["client.id"]
        case .swiftClientProperties: return try KafkaClient.Configuration(propertiesFile: path).clientID
        case .provider:
            let settings = [
                "config.providers=dir",
                "config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider",
                "broker.rack=${dir:\(file.deletingLastPathComponent().path):\(file.lastPathComponent)}.",
            ]
            return try rack(settings.flatMap { ["--set", $0] }).map { String($0.dropLast()) }
        case .password: return try readPassword(path)
        case .declarations:
            return try ApplyInput(path: path, mayRemove: true).declarations.topics.first?.settings["note"]
        case .declaredPassword:
            try writeText("users: [{name: ann, passwordFile: \(file.lastPathComponent)}]\n", to: path + ".yaml")
            return try ApplyInput(path: path + ".yaml", mayRemove: false).passwords.values.first
        case .schema:
            let body = try SchemaFileOptions().read(path)
            return try JSON(Array((body["schema"]?.stringValue ?? "").utf8))["doc"]?.stringValue
        case .offsets: return try OffsetFile.offsets(readText(path), of: "g").keys.first?.topic
        case .records:
            var buffer = LineBuffer()
            buffer.append(try readBytes(path))
            let line = buffer.next() ?? buffer.takeRest() ?? []
            return String(decoding: try LineEncoding.text.content(of: line, isWholeInput: false), as: UTF8.self)
        case .profiles: return try Profiles(path: path).current
        case .awsProfile: return try AWSProfileFile(path: path, sectionNames: ["default"]).value(of: "region")
        case .body: return try JSON(saved: readBytes(path))["doc"]?.stringValue
        }
    }

    private func rack(_ options: [String]) throws -> String? {
        guard case .run(let server as ServerCommand) = try CommandParser(Martlet.self).parse(["server"] + options)
        else { return nil }
        return try BrokerSettings(server.broker.configurationInput())[.brokerRack]
    }
}

/// Each reader gives the clean file's result for each saved form, or names the encoding as the cause of its refusal.
struct SavedFormsTests {
    private func check(_ reader: Reader, word: String) throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "saved-forms-\(Foundation.UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let file = folder.appending(path: "saved.avsc")
        let text = reader.text(with: word)

        for form in SavedForm.allCases {
            // A provider gives a whole file, and the spaces in it.
            guard let bytes = form.bytes(of: text), reader != .provider || form != .lastLineOfSpaces else { continue }
            try Data(bytes).write(to: file)
            let isText =
                switch form {
                case .utf16, .utf16BigEndian, .utf16WithoutMark: false
                case .latin1: reader.readsProperties || word.allSatisfy(\.isASCII)
                default: true
                }
            switch Result(catching: { try reader.word(in: file) }) {
            case .success(let read): #expect(isText && read == word, "\(reader), \(form): \(word)")
            case .failure(let error):
                #expect(!isText && "\(error)".contains("not text in UTF-8"), "\(reader), \(form): \(error)")
            }
        }
    }

    @Test(arguments: Reader.allCases) private func eachReaderGetsEachForm(reader: Reader) throws {
        try check(reader, word: "grüner-tee")
    }

    @Test(arguments: Reader.allCases) private func eachReaderGetsRandomTexts(reader: Reader) throws {
        var generator = TestSettings.generator()
        let alphabets = ["abcXYZ019", "aäöüßéñø", "aéЖ€한글日本🍵"].map(Array.init)
        for round in TestSettings.cases(0..<60, quick: 3) {
            let alphabet = alphabets[round % alphabets.count]
            let length = Int.random(in: 1...20, using: &generator)
            let letters = (0..<length).compactMap { _ in alphabet.randomElement(using: &generator) }
            try check(reader, word: String(letters))
        }
    }

    @Test func aClientsKeyWithAnInvisibleCharacterIsRefused() {
        let values = ["bootstrap.servers": "a:1", "\u{A0}security.protocol": "SSL"]
        #expect(throws: ValidationError.self) { try ClientSettings(values: values) }
        #expect(throws: KafkaError.self) { try KafkaClient.Configuration(properties: values) }
    }

    @Test func aMisspeltAddressIsNotReplacedByTheDefault() throws {
        try ClientSettings(values: ["client.id": "a", "batch.size": "1"]).refuseMisspelling(of: "bootstrap.servers")
        let settings = try ClientSettings(values: ["bootstrap.server": "a:1"])
        #expect(throws: ValidationError.self) { try settings.refuseMisspelling(of: "bootstrap.servers") }
    }

    @Test func aRefusalNamesTheLine() {
        let error = #expect(throws: InvalidText.self) { try SavedText.string(Array("a\r\nb\r\nc".utf8) + [0xE9]) }
        #expect(error?.line == 3)
    }

    /// In ISO 8859-1, the first would be a control character in the place of `€`, and the second would lose its first key.
    @Test(arguments: [[0x61, 0x3D, 0x80], [0xEF, 0xBB, 0xBF, 0x61, 0x3D, 0xE9]] as [[UInt8]])
    func propertiesInNeitherOfJavasEncodingsAreRefused(bytes: [UInt8]) {
        #expect(throws: InvalidText.self) { try PropertiesFile.text(of: bytes) }
    }
}
