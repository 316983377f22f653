import Glibc

/// Where the operating system keeps the certificate authorities that it trusts.
public enum SystemAuthorities {
    private static let bundles = [
        "/etc/ssl/certs/ca-certificates.crt",  // Debian, Ubuntu, Arch, Gentoo
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, Red Hat, Amazon Linux
        "/etc/pki/tls/certs/ca-bundle.crt",  // their earlier releases
        "/etc/ssl/ca-bundle.pem",  // SUSE
        "/etc/ssl/cert.pem",  // Alpine
    ]

    private static let distributionsBundle = bundles.first { access($0, R_OK) == 0 }

    /// The file in PEM with all of them: that of `SSL_CERT_FILE`, or else the distribution's. nil if there is none.
    public static var bundle: String? {
        if let chosen = getenv("SSL_CERT_FILE"), chosen.pointee != 0 { return String(cString: chosen) }
        return distributionsBundle
    }
}
