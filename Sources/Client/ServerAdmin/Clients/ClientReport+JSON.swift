import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletTextFormats

extension ClientReport: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "state": .string(state.rawValue),
            "explanation": .string(status),
            "watchRemainingMs": .nullable(watchRemainingMs),
            "software": .strings(software),
            "writes": .strings(Set(connections.flatMap(\.connection.writes)).sorted()),
            "reads": .strings(Set(connections.flatMap(\.connection.reads)).sorted()),
            "hints": .array(hints.map(\.json)),
            "brokerFigures": .array(brokerFigures.map(\.json)),
            "instances": .array(instances.map(\.json)),
            "omittedInstances": .integer(omittedInstances),
            "problems": .strings(Set(problems.map(\.description)).sorted()),
        ])
    }
}

extension ClientReport.Instance: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "instanceId": .string(reported.instanceId.description),
            "software": .string(reported.software),
            "host": .string(reported.host),
            "user": .nullable(user),
            "ageMs": .integer(ageMs),
            "remark": .nullable(remark),
            "figures": .array(figures.map(\.json)),
        ])
    }
}
