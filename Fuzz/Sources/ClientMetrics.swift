import MartletOTLPMetrics

/// The metrics that a client pushes, after their decompression.
enum ClientMetrics {
    static func run(_ bytes: UnsafeRawBufferPointer) {
        guard let points = try? DataPoint.read(bytes) else { return }
        require(points.count <= DataPoint.maximumCount, "too many points")
        require(points.allSatisfy { $0.attributes.count <= DataPoint.maximumAttributes }, "too many attributes")
    }
}
