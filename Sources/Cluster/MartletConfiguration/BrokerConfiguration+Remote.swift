extension BrokerConfiguration {
    /// The object store that keeps the backup; nil if there is none. Its form is not checked yet.
    public var remoteURL: String? { settings[.remoteUrl]?.nilIfEmpty }
}
