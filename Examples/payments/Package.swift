// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "payments",
    dependencies: [.package(name: "martlet", path: "../..")],
    targets: [
        .executableTarget(
            name: "payments",
            dependencies: ["MartletAdmin", "MartletStreams"].map { .product(name: $0, package: "martlet") },
            path: "Sources")
    ]
)
