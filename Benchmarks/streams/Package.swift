// swift-tools-version: 6.2
import PackageDescription

// A package of its own, so that the library is compiled as its users compile it.
let package = Package(
    name: "count",
    dependencies: [.package(name: "martlet", path: "../..")],
    targets: [
        .executableTarget(
            name: "count", dependencies: [.product(name: "MartletStreams", package: "martlet")], path: "Sources")
    ]
)
