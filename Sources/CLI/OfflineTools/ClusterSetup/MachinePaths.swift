/// The folders of an installed machine that several commands have to agree on.
enum MachinePaths {
    /// The broker's settings and keys.
    static let settings = PrivateFolder(path: "/etc/martlet")
    /// The files that are needed only during an installation. `martlet-etcd.service` reads one of them.
    static let installation = PrivateFolder(path: "/run/martlet-install")
}
