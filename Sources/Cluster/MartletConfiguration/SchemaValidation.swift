/// How the subject of a record's schema is named. The raw values are the names of Confluent's classes.
public enum SubjectNameStrategy: String, Sendable, CaseIterable {
    /// `TOPIC-key` and `TOPIC-value`.
    case topicName = "TopicNameStrategy"
    /// The full name of the record's type.
    case recordName = "RecordNameStrategy"
    /// The topic, a hyphen, and the full name of the record's type.
    case topicRecordName = "TopicRecordNameStrategy"

    static let spellings = ["", "io.confluent.kafka.serializers.subject."].flatMap { package in
        allCases.map { package + $0.rawValue }
    }

    init(spelling: String) { self = Self.allCases.last { spelling.hasSuffix($0.rawValue) } ?? .topicName }
}

/// What a topic demands of the schemas of produced records.
public struct SchemaValidation: Sendable, Equatable {
    public enum Level: String, Sendable, CaseIterable {
        case off = "false"
        /// The record has to name a schema that is registered for its subject.
        case registered = "true"
        /// Its bytes also have to fit that schema.
        case full

        init(spelling: String) { self = Level(rawValue: spelling.lowercased()) ?? .off }
    }

    public struct Rule: Sendable, Equatable {
        public internal(set) var level = Level.off
        public internal(set) var strategy = SubjectNameStrategy.topicName
    }

    public internal(set) var key = Rule()
    public internal(set) var value = Rule()

    public var isOn: Bool { key.level != .off || value.level != .off }
}
