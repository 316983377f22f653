import MartletArgumentParsing
import MartletTextFormats
import Testing

@testable import MartletCommandSession

struct TerminalTextTests {
    private func shown(_ bytes: some Sequence<UInt8>) -> String {
        String(decoding: Array(bytes).escapedForTerminal, as: UTF8.self)
    }

    @Test func controlCharactersAndInvalidBytesAreEscaped() {
        let bytes = Array("tea\t🍵\n\r\0\u{1B}[31m\u{9B}\u{202E}".utf8) + [0xFF, 0xE2, 0x82]
        #expect(shown(bytes) == "tea\t🍵\n" + #"\u000d\u0000\u001b[31m\u009b\u202e\xff\xe2\x82"#)
    }

    @Test func onlyTheProgramsOwnSequencesStay() {
        let text = Terminal.lineEraser + Style(isColored: true).red("\u{1B}[8m\r\u{1B}[K")
        #expect(shown(text.utf8) == "\r\u{1B}[K\u{1B}[31m" + #"\u001b[8m\u000d\u001b[K"# + "\u{1B}[0m")
    }

    @Test func jsonKeepsItsMeaning() throws {
        let json = JSON.string("\\\u{1B}\u{7F}\\\u{9B}\u{2028}\u{202E}é")
        #expect(try JSON(json.serialized.escapedForTerminal) == json)
    }
}
