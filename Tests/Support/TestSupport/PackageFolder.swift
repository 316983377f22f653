import Foundation

/// The folder with Package.swift.
public let packageFolder = URL(filePath: #filePath).appending(path: "../../../..").standardized
