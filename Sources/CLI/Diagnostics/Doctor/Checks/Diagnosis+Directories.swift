import MartletAdminCore
import MartletClocks
import MartletConfiguration
import MartletPlainText
import MartletServerAdmin
import MartletServerEnvironment

/// Checks of a broker's log directories.
extension Diagnosis {
    /// - Parameter configuration: nil if there is no valid configuration.
    package mutating func examine(_ directories: [DirectoryFacts], _ configuration: BrokerConfiguration?, now: WallTime)
    {
        for directory in directories {
            observe("data", directory.summary)
            examineAccess(directory)
            examineOwnership(directory, configuration)
            examineMount(directory)
            examineSyncs(directory)
            examineSpace(directory, configuration)
            examineTime(directory, now: now)
        }
        examineTogether(directories)
    }

    private mutating func examineAccess(_ directory: DirectoryFacts) {
        let path = directory.path
        let isReadOnly = !directory.isWritable && directory.mount?.isReadOnly == true
        switch directory.kind {
        case .noDirectory:
            find(
                .error, "directory.kind", "\(path) is not a directory", why: "A broker keeps its data in a directory.",
                fix: "name another directory: --data DIR")
        case .missing where isReadOnly, .directory where isReadOnly:
            // The directory cannot be written because of its mount, which is reported by `examineMount`.
            break
        case .missing(let above) where !directory.isWritable:
            find(
                .error, "directory.missing", "\(path) does not exist, and this user cannot create it in \(above)",
                why: "The broker does not start.",
                fix: "sudo install -d -o $(id -un) \(path), or name another one: --data DIR")
        case .directory where !directory.isWritable:
            find(
                .error, "directory.access", "this user cannot write to \(path)", why: "The broker does not start.",
                fix: "sudo chown -R $(id -un) \(path)")
        case .directory where directory.user == 0 && directory.owner != 0:
            find(
                .warning, "directory.owner", "\(path) belongs to user \(directory.owner), and root would write to it",
                why: "When the broker runs as that user again, it cannot open the files that root has created.",
                fix: "start it as the owner: sudo -u '#\(directory.owner)' martlet server …")
        default: break
        }
        if directory.isLocked {
            find(
                .note, "directory.busy", "\(directory.holder?.description ?? "a process") runs on \(path)",
                why:
                    "A second broker cannot start on this directory. If that process is a broker, these findings are about it.",
                fix: "none, if that is the broker that you want to check; otherwise --data with another directory")
        }
    }

    private mutating func examineOwnership(_ directory: DirectoryFacts, _ configuration: BrokerConfiguration?) {
        if let name = directory.foreignName {
            find(
                .error, "directory.foreign", "\(directory.path) was formatted by Apache Kafka (it has \(name))",
                why: "Its metadata has a different format, so the broker refuses to start.",
                fix: "name another directory: --data DIR")
        }
        if let found = directory.nodeId, let configuration, found != configuration.nodeId {
            find(
                .error, "directory.node",
                "\(directory.path) belongs to node \(found), and node.id is \(configuration.nodeId)",
                why: "A broker refuses to start on the data of another node.", fix: "--set node.id=\(found)")
        }
    }

    private mutating func examineMount(_ directory: DirectoryFacts) {
        guard let mount = directory.mount else { return }
        let move = "name a directory on a disk of this machine: --data DIR"
        switch mount.type {
        case "tmpfs", "ramfs":
            find(
                .warning, "disk.memory", "\(directory.path) is in memory (\(mount.type))",
                why: "All records are lost when the machine or the container stops.", fix: move)
        case "overlay", "aufs":
            find(
                .warning, "disk.overlay", "\(directory.path) is in the container's own layer (\(mount.type))",
                why: "All records are lost when the container is removed, and writes are slower.",
                fix: "mount a volume there: -v martlet:\(directory.path)")
        case "nfs", "nfs4", "cifs", "smb3", "9p", "fuse.sshfs", "ceph", "fuse.glusterfs":
            find(
                .warning, "disk.network", "\(directory.path) is on another machine (\(mount.type))",
                why:
                    "Locks and syncs are only as reliable as that machine, and each acknowledgement waits for the network.",
                fix: move)
        case "vfat", "exfat", "msdos", "fuseblk":
            find(
                .warning, "disk.simple", "\(directory.path) is on \(mount.type)",
                why: "This file system has no journal: a power failure can destroy whole files.", fix: move)
        default: break
        }
        if mount.isReadOnly {
            find(
                .error, "disk.readonly", "\(mount.point) is mounted read-only",
                why: "Nothing can be written. Linux also mounts a disk read-only after an error: see dmesg.",
                fix: "sudo mount -o remount,rw \(mount.point), once the disk works")
        }
        if mount.options.contains("nobarrier") || mount.options.contains("barrier=0") {
            find(
                .error, "disk.barrier", "\(mount.point) is mounted without barriers",
                why: "Syncs end before the data is on the disk: a power failure destroys acknowledged records.",
                fix: "sudo mount -o remount,barrier=1 \(mount.point), and in /etc/fstab")
        }
    }

    private mutating func examineSyncs(_ directory: DirectoryFacts) {
        guard let median = directory.medianSync else { return }
        if median < Diagnosis.shortestSync, directory.mount?.isInMemory != true {
            find(
                .warning, "disk.sync.lie", "a sync in \(directory.path) takes \(durationText(median))",
                why:
                    "No disk is that fast: something reports success before the data is safe, and a power failure may destroy it.",
                fix:
                    "make sure that LD_PRELOAD=libeatmydata.so is not set, and that a virtual disk does not ignore flushes"
            )
        } else if median > Diagnosis.longestSync {
            find(
                .warning, "disk.sync.slow", "a sync in \(directory.path) takes \(durationText(median))",
                why: "Each acknowledgement waits for a sync.",
                fix:
                    "use a faster disk, or for topics that may lose their newest records --set log.flush.interval.messages=10000"
            )
        }
    }

    private mutating func examineSpace(_ directory: DirectoryFacts, _ configuration: BrokerConfiguration?) {
        guard let space = directory.space, space.total > 0 else { return }
        let freeSpace = "\(byteCountText(space.usable)) of \(byteCountText(space.total))"
        let fix =
            "make space there, or keep less: --set log.retention.bytes=N for each partition, --set log.retention.hours=N"
        if space.usable < Diagnosis.leastSpace {
            find(
                .error, "disk.full", "\(freeSpace) are free for \(directory.path)",
                why: "Producers are refused until there is space.", fix: fix)
        } else if space.usable < space.total / 20 {
            find(
                .warning, "disk.space", "\(freeSpace) are free for \(directory.path)",
                why: "When the disk is full, producers are refused.", fix: fix)
        }
        if let files = directory.files, files.total > 0, files.free < files.total / 20 {
            find(
                .warning, "disk.files",
                "\(grouped(Int(files.free))) of \(grouped(Int(files.total))) files are left for \(directory.path)",
                why:
                    "Each segment needs four files. When none is left, producers are refused even if there is free space.",
                fix: "delete small files there, or create the file system again with more inodes (mkfs.ext4 -i 16384)")
        }
        guard let defaults = configuration?.topics.defaults, let kept = defaults.retentionBytes else { return }
        let each = kept.addingReportingOverflow(Int64(defaults.segmentBytes))
        let (needed, overflow) = each.partialValue.multipliedReportingOverflow(by: Int64(directory.partitionCount))
        if each.overflow || overflow || needed > space.total {
            find(
                .warning, "disk.retention",
                "\(counted(directory.partitionCount, "partition")) may keep more than \(directory.path) has space for",
                why: """
                    Each keeps up to log.retention.bytes and one segment, which is \(byteCountText(each.partialValue)): \
                    together more than \(byteCountText(space.total)).
                    """,
                fix: "--set log.retention.bytes=\(space.total / 2 / Int64(max(directory.partitionCount, 1)))")
        }
    }

    private mutating func examineTime(_ directory: DirectoryFacts, now: WallTime) {
        guard let latest = directory.latestChange, latest > now.timestamp + 60_000 else { return }
        find(
            .error, "clock.behind", "\(directory.path) was changed at \(Instant.text(latest)), which is in the future",
            why:
                "The clock was set back: new records look older than earlier ones, and searches by time give wrong results.",
            fix: "correct the clock before the broker starts: sudo chronyc makestep")
    }

    private mutating func examineTogether(_ directories: [DirectoryFacts]) {
        for (index, directory) in directories.enumerated() {
            for other in directories[..<index] {
                if directory.path.hasPrefix(other.path + "/") || other.path.hasPrefix(directory.path + "/") {
                    find(
                        .error, "directory.nested", "\(directory.path) and \(other.path) are inside each other",
                        why: "The outer one would treat the inner one as a partition.",
                        fix: "name directories beside each other in log.dirs")
                } else if directory.device == other.device {
                    find(
                        .note, "directory.shared", "\(directory.path) and \(other.path) are on one file system",
                        why: "Several log directories add space and speed only if each is on its own disk.",
                        fix: "keep only one of them in log.dirs, or use a separate disk for each")
                }
            }
        }
    }

    /// Plausible durations of a sync, in nanoseconds. Even the fastest disk needs more than the shortest one; above the
    /// longest one, producers notice the delay.
    private static let shortestSync: Int64 = 15_000
    private static let longestSync: Int64 = 50_000_000
    private static let leastSpace: Int64 = 64 << 20
}

extension Mount {
    var isInMemory: Bool { type == "tmpfs" || type == "ramfs" }
}

extension DirectoryFacts {
    /// The facts in one line.
    var summary: String {
        var text = path
        if let mount { text += ": \(mount.type) on \(mount.source)" }
        if case .missing = kind { text += ", to be created" }
        if let space { text += ", \(byteCountText(space.usable)) of \(byteCountText(space.total)) free" }
        if partitionCount > 0 { text += ", \(counted(partitionCount, "partition"))" }
        if let medianSync { text += ", a sync takes \(durationText(medianSync))" }
        return text
    }
}
