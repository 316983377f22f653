import MartletArgumentParsing
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletPlainText
import MartletTextFormats

/// What `martlet remote check` prints.
struct ProbeReport {
    let url: ObjectStoreURL
    /// nil for a directory.
    let bucket: S3Store?
    let outcome: ObjectStoreProbe.Outcome

    func text(style: Style) -> String {
        var lines = ["store        \(url)"]
        if let bucket {
            lines.append("endpoint     \(bucket.endpoint)")
            lines.append("region       \(bucket.region)")
            lines.append("credentials  \(bucket.credentialOrigin.onOneLine)")
        }
        lines.append("")
        lines += passedSteps.map { "\(style.green("ok"))      \($0.title)" }
        if let failure = outcome.failure {
            lines.append("\(style.red("failed"))  \(failure.step.title): \("\(failure.error)".onOneLine)")
            if let advice = advice(for: failure) { lines += ["", advice] }
        }
        if !warnings.isEmpty { lines += [""] + warnings.map { "warning: \($0)" } }
        if !outcome.leftovers.isEmpty {
            lines += ["", "These objects of the check may remain. You can delete them:"]
            lines += outcome.leftovers.map { "  \(url(of: $0))" }
        }
        return lines.map { $0 + "\n" }.joined()
    }

    var json: JSON {
        let failure = outcome.failure.map { failure in
            JSON(members: [
                "step": .string("\(failure.step)"), "error": .string("\(failure.error)"),
                "advice": advice(for: failure).map(JSON.string),
            ])
        }
        return JSON(members: [
            "store": .string("\(url)"),
            "endpoint": bucket.map { .string($0.endpoint) },
            "region": bucket.map { .string($0.region) },
            "credentials": bucket.map { .string($0.credentialOrigin) },
            "passed": .array(passedSteps.map { .string("\($0)") }),
            "failure": failure ?? .null,
            "warnings": .array(warnings.map(JSON.string)),
            "leftovers": .array(outcome.leftovers.map { .string(url(of: $0)) }),
        ])
    }

    private var warnings: [String] { bucket?.warnings.map(\.description) ?? [] }

    private var passedSteps: [ObjectStoreProbe.Step] {
        ObjectStoreProbe.Step.allCases.prefix { $0 != outcome.failure?.step }
    }

    private func url(of key: ObjectKey) -> String {
        switch url {
        case .s3: "\(url)\(key)"
        case .directory: "\(url)/\(key)"
        }
    }

    private func advice(for failure: ObjectStoreProbe.Failure) -> String? {
        switch (url, failure.error) {
        case (.directory(let path), .noSuchBucket):
            "Mount its file system. If the store is new, create it: mkdir -p \(path.shellWord)/\(DirectoryStore.marker)"
        case (.s3(let location), .noSuchBucket):
            "Create the bucket \(location.bucket), or correct its name."
        case (.s3, .notEncrypted):
            "Set up encryption on the server. To do without it, leave out --encryption and martlet.remote.encryption."
        case (.s3, .accessDenied(let reason)) where reason.contains("quota"):
            // Garage 2.2.0 reports a full bucket as AccessDenied.
            "Raise the bucket's quota."
        case (.s3, .accessDenied(let reason)) where reason.contains("kms:"):
            "Allow kms:GenerateDataKey and kms:Decrypt on the key that encrypts the bucket's objects."
        case (.s3(let location), .accessDenied):
            "Allow \(failure.step.permission(in: location))."
        case (.s3, .wrongRegion(let region)):
            "Add --region \(region?.shellWord ?? "with the bucket's region")."
        case (.s3, .clockSkew):
            "Set this machine's clock, for example by NTP."
        case (.s3, .untrustedCertificate):
            "If the server has a certificate of your own authority, name that authority's file in AWS_CA_BUNDLE."
        default:
            nil
        }
    }
}

extension ObjectStoreProbe.Step {
    /// The action and the resource of the IAM policy that the step needs.
    fileprivate func permission(in location: S3Location) -> String {
        let bucket = "arn:aws:s3:::\(location.bucket)"
        let objects = "\(bucket)/\(location.prefix)*"
        return switch self {
        case .findBucket, .list: "s3:ListBucket on \(bucket)"
        case .write: "s3:PutObject on \(objects)"
        case .read, .readRange: "s3:GetObject on \(objects)"
        case .delete: "s3:DeleteObject on \(objects)"
        case .readDeleted: "s3:ListBucket on \(bucket) without a condition, so that S3 says which objects do not exist"
        }
    }
}
