import MartletRecords

/// What can be fuzzed. A target has a corpus of its name in `Fuzz/corpus`.
enum FuzzTarget: String, CaseIterable {
    case requests
    case responses
    case contents
    case batches
    case gzip
    case snappy
    case lz4
    case zstd
    case segments
    case wal
    case indexes
    case checkpoints
    case producers
    case journals
    case metadata
    case sasl
    case jwt
    case oidc
    case jaas
    case names
    case jks
    case gssapi
    case principals
    case kerberos
    case properties
    case declarations
    case filters
    case otlp
    case etcd
    case bucket
    case lag
    case tools
    case subnets

    func run(_ bytes: UnsafeRawBufferPointer) {
        var input = FuzzInput(bytes)
        switch self {
        case .requests: Messages.runRequest(bytes)
        case .responses: Messages.runResponse(&input)
        case .contents: Messages.runContent(&input)
        case .batches: Batches.run(&input)
        case .gzip: Codecs.run(&input, .gzip)
        case .snappy: Codecs.run(&input, .snappy)
        case .lz4: Codecs.run(&input, .lz4)
        case .zstd: Codecs.run(&input, .zstd)
        case .segments: Segments.run(&input)
        case .wal: WriteAheadLogs.run(&input)
        case .indexes: SmallFiles.runIndex(&input)
        case .checkpoints: SmallFiles.runCheckpoint(&input)
        case .producers: SmallFiles.runProducers(&input)
        case .journals: Journals.run(&input)
        case .metadata: MetadataRecords.run(&input)
        case .sasl: Logins.runExchange(&input)
        case .jwt: Logins.runToken(&input)
        case .oidc: SingleSignOn.run(&input)
        case .jaas: Logins.runSetting(&input)
        case .names: CertificateNames.run(&input)
        case .jks: KeyStores.run(&input)
        case .gssapi: KerberosLogins.runExchange(&input)
        case .principals: KerberosLogins.runRules(&input)
        case .kerberos: KerberosLogins.runSettings(&input)
        case .properties: Properties.run(&input)
        case .declarations: DeclarationFiles.run(bytes)
        case .filters: Filters.run(&input)
        case .otlp: ClientMetrics.run(bytes)
        case .etcd: EtcdResponses.run(&input)
        case .bucket: BucketObjects.run(&input)
        case .lag: LagChunks.run(&input)
        case .tools: ToolTexts.run(&input)
        case .subnets: Subnets.run(&input)
        }
    }
}
