import Glibc
import MartletFiles
import MartletObjectStorage

/// Objects as the files below a directory, usually a network file system. Every call blocks.
///
/// The operator marks the directory by creating the folder `.martlet-store` in it. Martlet never creates that folder.
/// Without it, the empty mount point of a file system that is not mounted would pass for an empty store.
///
/// An object is written and synced in that folder, and then renamed to its key. A crash therefore leaves the whole
/// object or none. Files can be read only by their owner. Folders stay when their last object is deleted, because
/// another machine may be about to rename a file into them. Symbolic links are followed.
struct DirectoryBucket: Sendable {
    /// An upload that is this many milliseconds old belongs to a process that has crashed.
    static let abandonedUploadAge: Int64 = 24 * 3_600_000
    /// An empty file in the marker, because `rclone` and `aws s3 sync` do not copy an empty folder.
    private static let placeholder = "keep"

    let fileSystem: any FileSystem
    let root: String
    /// The most objects in a page of a listing.
    var pageSize = 1_000

    /// No key has a dot, so this is no object's folder.
    private var uploadFolder: String { "\(root)/\(DirectoryStore.marker)" }

    /// - Parameter uploadName: a file name that no other upload has, on any machine.
    func put(_ bytes: [UInt8], at key: ObjectKey, uploadName: String) throws(ObjectStoreError) {
        let upload = "\(uploadFolder)/\(uploadName)"
        try withinRoot { () throws(FileError) in
            do throws(FileError) {
                let file = try fileSystem.open(upload, .createPrivate)
                try removeUploads(abandonedBefore: upload)
                if !key.isBelow(ObjectStoreProbe.prefix) { createPlaceholder() }
                try file.writeAll(bytes, at: 0)
                try file.sync()
                try fileSystem.createDirectory(folder(of: key))
                try fileSystem.rename(upload, to: path(of: key))
            } catch {
                try? fileSystem.removeFile(upload)
                throw error
            }
        }
        do {
            // All folders are synced, also those that we did not create. A concurrent upload may have created them, and
            // not synced them yet.
            for folder in folders(above: key) { try fileSystem.syncDirectory(folder) }
        } catch {
            throw .unavailable("\(error)")
        }
    }

    func get(_ key: ObjectKey, range: Range<Int>?) throws(ObjectStoreError) -> [UInt8] {
        let found = try withinRoot { () throws(FileError) in try openObject(key) }
        guard let file = found else { throw .noSuchObject }
        let size = try translatingErrors { () throws(FileError) in Int(try file.size()) }
        let wanted = range ?? 0..<size
        guard wanted.upperBound <= size else { throw .rangeNotSatisfiable }
        var bytes = [UInt8](repeating: 0, count: wanted.count)
        let count = try translatingErrors { () throws(FileError) in
            try bytes.withUnsafeMutableBufferPointer { buffer throws(FileError) in
                try file.read(into: UnsafeMutableRawBufferPointer(buffer), at: Int64(wanted.lowerBound))
            }
        }
        guard count == bytes.count else { throw .unavailable("\(file.path) became shorter while it was read") }
        return bytes
    }

    /// Lists in the order of the keys' segments. The continuation is the last key of the page.
    func listPage(below prefix: ObjectKey, continuation: String?) throws(ObjectStoreError) -> ObjectPage {
        let lastListed = continuation.flatMap(ObjectKey.init(validating:))?.segments ?? []
        var objects: [ListedObject] = []
        try withinRoot { () throws(FileError) in try collect(below: prefix, after: lastListed, into: &objects) }
        let isFull = objects.count == pageSize
        return ObjectPage(objects: objects, continuation: isFull ? objects.last?.key.description : nil)
    }

    func delete(_ key: ObjectKey) throws(ObjectStoreError) {
        try withinRoot { () throws(FileError) in
            try unlessAbsent(key) { () throws(FileError) in try fileSystem.removeFile(path(of: key)) }
            // Also if the file was gone: an earlier attempt may have removed it and failed before this sync.
            try unlessAbsent(key) { () throws(FileError) in try fileSystem.syncDirectory(folder(of: key)) }
        }
    }

    // MARK: Files

    private func path(of key: ObjectKey) -> String { "\(root)/\(key)" }

    private func folder(of key: ObjectKey) -> String { ([root] + key.segments.dropLast()).joined(separator: "/") }

    /// The root and each folder down to that of the object.
    private func folders(above key: ObjectKey) -> [String] {
        let segments = key.segments
        return segments.indices.map { depth in ([root] + segments.prefix(depth)).joined(separator: "/") }
    }

    private func openObject(_ key: ObjectKey) throws(FileError) -> (any File)? {
        try unlessAbsent(key) { () throws(FileError) in try fileSystem.open(path(of: key), .read) }
    }

    /// Adds the objects that come after `lastListed`, until the page is full.
    private func collect(
        below prefix: ObjectKey, after lastListed: [String], into objects: inout [ListedObject]
    ) throws(FileError) {
        let names = try unlessAbsent(prefix) { () throws(FileError) in try fileSystem.list(path(of: prefix)) }
        for name in names ?? [] where objects.count < pageSize {
            guard let key = ObjectKey(validating: "\(prefix)/\(name)") else { continue }
            let isAfterLastListed = lastListed.lexicographicallyPrecedes(key.segments)
            guard isAfterLastListed || lastListed.starts(with: key.segments) else { continue }
            guard let status = try fileSystem.status(path(of: key)) else {
                // It has just been deleted, or it is a link to nothing.
                try refuseBrokenLink(onPathTo: key)
                continue
            }
            if status.isDirectory {
                try collect(below: key, after: lastListed, into: &objects)
            } else if isAfterLastListed {
                objects.append(ListedObject(key: key, size: Int(status.size), lastModified: status.modified))
            }
        }
    }

    /// Creating it fails if it exists. After any other failure, the next upload tries again.
    private func createPlaceholder() {
        _ = try? fileSystem.open("\(uploadFolder)/\(Self.placeholder)", .createPrivate)
    }

    /// Removes the uploads that crashes have left. Their age is measured against the new upload's time, so that both
    /// times come from the file server's clock.
    private func removeUploads(abandonedBefore newUpload: String) throws(FileError) {
        guard let now = try fileSystem.status(newUpload)?.modified else { return }
        for name in try fileSystem.list(uploadFolder) where name != Self.placeholder {
            let upload = "\(uploadFolder)/\(name)"
            guard let status = try? fileSystem.status(upload), now - status.modified > Self.abandonedUploadAge else {
                continue
            }
            try? fileSystem.removeFile(upload)
        }
    }

    // MARK: Errors

    private func isMounted() throws(ObjectStoreError) -> Bool {
        let status = try translatingErrors { () throws(FileError) in try fileSystem.status(uploadFolder) }
        return status?.isDirectory == true
    }

    /// Looks for the marker before and after `body`, since the file system may be unmounted in between.
    private func withinRoot<Value>(_ body: () throws(FileError) -> Value) throws(ObjectStoreError) -> Value {
        guard try isMounted() else { throw .noSuchBucket }
        let value = try translatingErrors(body)
        guard try isMounted() else { throw .unavailable("\(uploadFolder) has disappeared") }
        return value
    }

    private func translatingErrors<Value>(_ body: () throws(FileError) -> Value) throws(ObjectStoreError) -> Value {
        do {
            return try body()
        } catch {
            if error.isOutOfSpace { throw .refused("\(error)") }
            throw error.isForbidden ? .accessDenied("\(error)") : .unavailable("\(error)")
        }
    }

    /// Runs an operation on the path of a key. Returns nil if that path does not exist.
    @discardableResult
    private func unlessAbsent<Value>(_ key: ObjectKey, _ body: () throws(FileError) -> Value) throws(FileError)
        -> Value?
    {
        do {
            return try body()
        } catch {
            guard error.isMissing || error.isOfNoDirectory else { throw error }
            try refuseBrokenLink(onPathTo: key)
            return nil
        }
    }

    /// Throws if a path is missing only because a symbolic link on it leads nowhere, such as to a disk that is gone.
    /// Such a link has no status, although its folder lists it.
    private func refuseBrokenLink(onPathTo key: ObjectKey) throws(FileError) {
        var folder = root
        for name in key.segments {
            let path = "\(folder)/\(name)"
            guard let status = try fileSystem.status(path) else {
                guard try fileSystem.list(folder).contains(name) else { return }
                // This second look is for a file that has been created since the first.
                guard try fileSystem.status(path) == nil else { return }
                throw FileError("follow the link", path, code: ENOENT)
            }
            guard status.isDirectory else { return }
            folder = path
        }
    }
}
