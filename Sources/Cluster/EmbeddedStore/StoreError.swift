import MartletFiles
import MartletMetadata

/// An error in reading or writing the metadata.
public enum StoreError: Error, Equatable, Sendable {
    /// A disk operation failed, and the files are as they were before.
    case disk(FileError)
    /// An earlier write or sync failed, and the content of the disk is unknown. The store must be opened again.
    case stopped(FileError)
    /// Another controller has taken over. Appends of the older epoch are refused.
    case fenced(currentEpoch: Int32)
    /// The file is damaged at this position.
    case corrupt(path: String, position: Int64, Damage)
    /// A later version has written the file in a new format.
    case unsupportedFormat(path: String, format: UInt32)
    /// The directory has no files, although the store is known to have existed.
    case missing(directory: String)
    /// No file has the records from this offset on.
    case missingRecords(from: Int64, directory: String)
    /// This version cannot read a record in the batch or snapshot at this offset.
    case record(offset: Int64, MetadataRecordError)
    /// The records of one append exceed the size of a frame.
    case tooLarge

    public enum Damage: Sendable, Equatable {
        /// The file's header fails its checksum.
        case header
        /// A frame fails its checksum, and a power loss cannot be the reason.
        case frame
        /// A frame passes its checksum, but does not follow the one before it.
        case sequence
        /// The records of a frame have wrong lengths.
        case records
        /// The file ends too early.
        case truncated
    }
}

extension StoreError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .disk(let error): "\(error)"
        case .stopped(let error): "metadata writes have stopped since a write or sync failed: \(error)"
        case .fenced(let epoch): "another controller has taken over, with epoch \(epoch)"
        case .corrupt(let path, let position, let damage): "\(path) is damaged at byte \(position): \(damage)"
        case .unsupportedFormat(let path, let format): "\(path) has format \(format), which this version cannot read"
        case .missing(let directory): "\(directory) has neither a journal nor a snapshot"
        case .missingRecords(let offset, let directory): "no file in \(directory) has the records from \(offset) on"
        case .record(let offset, let error): "a record in the batch of offset \(offset) cannot be read: \(error)"
        case .tooLarge: "the records of one change are larger than 256 MiB"
        }
    }
}

extension StoreError.Damage: CustomStringConvertible {
    public var description: String {
        switch self {
        case .header: "the file header fails its checksum"
        case .frame: "the data there fails its checksum"
        case .sequence: "the data there does not follow the data before it"
        case .records: "the records there have wrong lengths"
        case .truncated: "the file ends too early"
        }
    }
}
