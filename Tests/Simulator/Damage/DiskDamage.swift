import MartletBytes
import MartletFiles
import MartletModelSupport
import MartletSimulatedDisk

/// Keeps earlier versions of one broker's log directory, and damages the present one.
final class DiskDamage {
    /// The contents of files, by path.
    private typealias Files = [String: [UInt8]]
    private static let keptVersions = 4

    let member: ClusterMember
    private var versions: [Files] = []
    private var generator: SeededGenerator

    init(of member: ClusterMember, seed: UInt64) {
        self.member = member
        generator = SeededGenerator(seed: seed)
    }

    func rememberVersion() throws {
        versions.append(try readFiles(below: ClusterMember.directory))
        if versions.count > Self.keptVersions { versions.removeFirst() }
    }

    /// - Returns: what has happened to each file or directory, by path.
    func apply(_ kind: DamageKind, to target: DamageScenario.Target) throws -> [String: String] {
        let present = try readFiles(below: ClusterMember.directory)
        let older = versions.randomElement(using: &generator) ?? [:]
        let paths = present.keys.sorted()
        let partitions = try member.disk.list(ClusterMember.directory).filter {
            ClusterMember.isPartitionDirectory($0)
        }
        let partition = "\(ClusterMember.directory)/\(partitions.randomElement(using: &generator) ?? "")"
        let chosen: [String]
        switch target {
        case .files(let folder, let suffix):
            let matching = paths.filter { (folder.isEmpty || $0.contains(folder)) && $0.hasSuffix(suffix) }
            chosen = generator.oneOrSeveral(of: matching.filter { kind != .setBack || older[$0] != present[$0] })
        case .firstSegment:
            chosen = Array(paths.filter { $0.hasPrefix("\(partition)/") && $0.hasSuffix(".log") }.prefix(1))
        case .partition:
            try replace(partition, with: kind == .setBack ? older : [:])
            return [partition: "\(kind)"]
        case .disk where kind == .setBack:
            try replace(ClusterMember.directory, with: older)
            return [ClusterMember.directory: "\(kind)"]
        case .disk:
            member.loseDisk(using: &generator)
            // A broker refuses the disk that it had before its present one.
            versions = []
            return [ClusterMember.directory: "\(kind)"]
        case .objects: preconditionFailure("a disk has no objects")
        }
        var descriptions: [String: String] = [:]
        // A directory that has lost both may belong to another cluster, so a broker refuses it.
        let identity = "\(ClusterMember.directory)/meta.properties"
        for path in chosen where path != "\(identity).copy" || !chosen.contains(identity) {
            let (content, description) = kind.apply(to: present[path] ?? [], older: older[path], using: &generator)
            if let content { try write(content, to: path) } else { try member.disk.removeFile(path) }
            descriptions[path] = description
        }
        return descriptions
    }

    /// The paths of the files in which the broker keeps truncated records.
    func cutFiles() throws -> [String] {
        try readFiles(below: ClusterMember.directory).keys.filter { $0.hasSuffix(".cut") }.sorted()
    }

    private func readFiles(below directory: String) throws -> Files {
        var files = Files()
        for name in try member.disk.list(directory) {
            let path = "\(directory)/\(name)"
            if try member.disk.status(path)?.isDirectory == true {
                files.merge(try readFiles(below: path)) { $1 }
            } else {
                files[path] = try member.disk.readAll(path)
            }
        }
        return files
    }

    private func replace(_ directory: String, with files: Files) throws {
        try member.disk.removeDirectory(directory)
        for (path, content) in files.sorted(by: { $0.key < $1.key }) where path.hasPrefix("\(directory)/") {
            try member.disk.createDirectory("/" + path.split(separator: "/").dropLast().joined(separator: "/"))
            try write(content, to: path)
        }
    }

    /// A broker that has the file open sees the change.
    private func write(_ content: [UInt8], to path: String) throws {
        let file = try member.disk.open(path, .replace)
        if !content.isEmpty { try file.writeAll(content, at: 0) }
    }
}
