import Foundation
import MartletBytes
import MartletTestSupport
import Testing

/// Every input that the fuzzer has kept, and a changed one of each, in the build of the other tests: without sanitizers, but soon done.
/// The targets share their buffers, so they run one after the other.
@Suite(.serialized) struct CorpusTests {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()

    @Test(arguments: FuzzTarget.allCases) func noKeptInputHurts(target: FuzzTarget) throws {
        var generator = TestSettings.generator()
        let inputs = try keptInputs(of: target)
        #expect(!inputs.isEmpty)
        for input in inputs {
            input.withUnsafeBytes(target.run)
            var changed = input
            guard let place = changed.indices.randomElement(using: &generator) else { continue }
            changed[place] = UInt8.random(in: .min ... .max, using: &generator)
            changed.withUnsafeBytes(target.run)
        }
    }

    private func keptInputs(of target: FuzzTarget) throws -> [[UInt8]] {
        let place = FileManager.default.temporaryDirectory.appending(path: "corpus-\(UUID())")
        try FileManager.default.createDirectory(at: place, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: place) }
        let unpacking = Process()
        unpacking.executableURL = URL(filePath: "/usr/bin/env")
        let archive = CorpusTests.folder.appending(path: "corpus/\(target.rawValue).tar.gz")
        unpacking.arguments = ["tar", "-xzf", archive.path, "-C", place.path]
        try unpacking.run()
        unpacking.waitUntilExit()
        #expect(unpacking.terminationStatus == 0)
        let found = try? FileManager.default.contentsOfDirectory(
            at: CorpusTests.folder.appending(path: "found"), includingPropertiesForKeys: nil)
        let kept = try FileManager.default.contentsOfDirectory(at: place, includingPropertiesForKeys: nil)
        let names = kept + (found ?? []).filter { $0.lastPathComponent.hasPrefix("\(target.rawValue)-") }
        return try names.sorted { $0.path < $1.path }.map { Array(try Data(contentsOf: $0)) }
    }
}
