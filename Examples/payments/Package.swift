// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "payments",
    dependencies: [.package(name: "martlet", path: "../..")],
    targets: [
        .executableTarget(
            name: "payments", dependencies: [.product(name: "MartletClient", package: "martlet")], path: "Sources")
    ]
)
