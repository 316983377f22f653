import Glibc

/// Memory for writes that bypass the page cache, which have to begin and end at a multiple of 4 KiB.
public final class AlignedBuffer {
    /// A buffer of this size is one huge page where the kernel has them. The disk then gets a large write as one piece of memory,
    /// which took two thirds of the time for 300 KiB.
    public static let hugeSize = 2 << 20

    /// Without a particular content. Valid as long as this buffer is.
    public let bytes: UnsafeMutableRawBufferPointer

    public init(count: Int) {
        let isHuge = count >= AlignedBuffer.hugeSize
        bytes = .allocate(byteCount: count, alignment: isHuge ? AlignedBuffer.hugeSize : 4_096)
        if isHuge { _ = madvise(bytes.baseAddress, count, MADV_HUGEPAGE) }
    }

    deinit { bytes.deallocate() }
}
