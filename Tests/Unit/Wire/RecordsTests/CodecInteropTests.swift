import Foundation
import MartletBytes
import MartletTestSupport
import Testing

@testable import MartletRecords

/// What we pack is read by other libraries, and the other way around. `MARTLET_TEST_PYTHON` names a Python that has
/// cramjam, python-snappy, lz4 and zstandard.
@Suite(.needs(.python)) struct CodecInteropTests {
    static let sizes = [0, 1, 17, 60, 4096, 32_768, 32_769, 65_536, 65_537, 300_000, 5_000_000]

    final class Folder {
        let url = FileManager.default.temporaryDirectory.appending(path: "martlet-codecs-\(UUID().uuidString)")

        init() throws { try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true) }

        deinit { try? FileManager.default.removeItem(at: url) }

        func write(_ bytes: [UInt8], _ name: String) throws { try Data(bytes).write(to: url.appending(path: name)) }

        func read(_ name: String) throws -> [UInt8] { [UInt8](try Data(contentsOf: url.appending(path: name))) }

        var packed: [String] {
            get throws {
                try FileManager.default.contentsOfDirectory(atPath: url.path).filter { $0.hasSuffix(".packed") }
                    .sorted()
            }
        }

        func writePlainFiles() throws -> [String: [UInt8]] {
            var generator = SeededGenerator(seed: 11)
            var plain: [String: [UInt8]] = [:]
            for size in CodecInteropTests.sizes {
                plain["text\(size)"] = generator.text(count: size)
                plain["noise\(size)"] = generator.bytes(count: size)
            }
            for (name, bytes) in plain { try write(bytes, "\(name).plain") }
            return plain
        }
    }

    /// What the script printed.
    @discardableResult func run(_ action: String, _ folder: Folder) throws -> String {
        let script = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Interop/codecs.py")
        let process = Process()
        process.executableURL = URL(filePath: try ExternalPath.python.path())
        process.arguments = [script.path, action, folder.url.path]
        let output = Pipe()
        process.standardOutput = output
        process.standardError = output
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        #expect(process.terminationStatus == 0, "\(text)")
        return text
    }

    @Test func othersReadOurs() throws {
        let folder = try Folder()
        var expected = 0
        for (name, bytes) in try folder.writePlainFiles() {
            for compression in CodecTests.codecs {
                let levels =
                    bytes.count > 1_000_000 ? [] : [compression.levels?.lowerBound, compression.levels?.upperBound]
                for level in Set(levels.compactMap { $0 } + [compression.defaultLevel]) {
                    let packed = CodecTests.pack(bytes, compression, level: level)
                    try folder.write(packed, "\(name).\(compression.name).level\(level).packed")
                    expected += 1
                }
            }
        }
        #expect(try run("check", folder) == "\(expected)\n")
    }

    @Test(.nightly) func weReadOthers() throws {
        let folder = try Folder()
        let plain = try folder.writePlainFiles()
        try run("make", folder)
        let scratch = CodecScratch()
        let files = try folder.packed
        #expect(files.count > 400)
        for file in files {
            let parts = file.split(separator: ".")
            let compression = try #require(Compression(name: String(parts[1])))
            let unpacked = try CodecTests.unpack(try folder.read(file), compression, scratch: scratch)
            #expect(unpacked == plain[String(parts[0])], "\(file)")
        }
    }
}
