// swift-tools-version: 6.2
import PackageDescription

// A package of its own, so that the client is compiled as its users compile it.
let package = Package(
    name: "load",
    dependencies: [.package(name: "martlet", path: "../..")],
    targets: [
        .executableTarget(
            name: "load", dependencies: [.product(name: "MartletClient", package: "martlet")], path: "Sources")
    ]
)
