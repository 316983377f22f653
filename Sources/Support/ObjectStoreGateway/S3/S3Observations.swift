import MartletHTTPClient
import MartletObjectStorage

/// What successful responses have shown about a bucket's settings. Asking for the settings would need more permissions.
struct S3Observations {
    private var keepsVersions = false
    private var isSeaweedFS = false
    private var expiresObjects = false
    /// The prefixes whose last listing had archived objects.
    private var archivedPrefixes: Set<ObjectKey> = []

    var warnings: [ObjectStoreWarning] {
        var warnings: [ObjectStoreWarning] = []
        if keepsVersions { warnings.append(.keepsVersions) }
        if keepsVersions, isSeaweedFS { warnings.append(.mayListIncompletely) }
        if expiresObjects { warnings.append(.expiresObjects) }
        if !archivedPrefixes.isEmpty { warnings.append(.hasArchivedObjects) }
        return warnings
    }

    /// An upload can only disprove versioning. Garage 2.2.0 names a version for each, although it keeps none.
    mutating func add(upload response: HTTPClientResponse) {
        if !response.namesVersion { keepsVersions = false }
        expiresObjects = response.headers["x-amz-expiration"] != nil
    }

    /// A deletion can only prove versioning. MinIO and VersityGW write no marker for an object that does not exist.
    mutating func add(deletion response: HTTPClientResponse) {
        if response.namesVersion, response.headers["x-amz-delete-marker"] == "true" { keepsVersions = true }
        isSeaweedFS = response.headers["server"]?.hasPrefix("SeaweedFS") == true
    }

    mutating func add(_ page: ObjectPage, below prefix: ObjectKey, isFirst: Bool) {
        if isFirst { archivedPrefixes.remove(prefix) }
        if page.hasArchivedObjects { archivedPrefixes.insert(prefix) }
    }
}

extension HTTPClientResponse {
    /// The version is `null` while versioning is suspended.
    fileprivate var namesVersion: Bool { (headers["x-amz-version-id"] ?? "null") != "null" }
}
