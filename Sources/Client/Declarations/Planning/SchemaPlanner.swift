import MartletRegistryProtocol

/// Plans the changes of the schema registry's subjects.
struct SchemaPlanner {
    let cluster: ClusterState

    func add(_ schemas: [SchemaDeclaration], to plan: inout Plan) {
        for schema in schemas where schema.presence == .present { add(present: schema, to: &plan) }
        // The registry keeps a subject for as long as a later one refers to it.
        for schema in schemas.reversed() where schema.presence == .absent {
            guard cluster.subjects[schema.subject]?.latestVersion != nil else { continue }
            plan.changes.append(Change(action: .deleteSubject(schema.subject), line: schema.line, risks: [.deletion]))
        }
    }

    private func add(present schema: SchemaDeclaration, to plan: inout Plan) {
        let subject = schema.subject
        let existing = cluster.subjects[subject] ?? ClusterState.Subject()
        var check = existing.check
        if let level = schema.compatibility, level.rawValue != existing.compatibility {
            let action = Change.Action.setCompatibility(subject: subject, from: existing.compatibility, to: level)
            plan.changes.append(Change(action: action, line: schema.line))
            // The registry has compared a new schema with the earlier versions by the old level.
            if existing.latestVersion != nil, !check.isRegistered { check = .unknown }
        }
        let registration = Change(action: .registerSchema(subject: subject), line: schema.line)
        switch check {
        case .registered(let version):
            guard let latest = existing.latestVersion, latest != version else { return }
            let reason = "this schema is version \(version) of \(subject), whose latest version stays \(latest)"
            plan.warnings.append(Plan.Warning(line: schema.line, reason: reason))
        case .compatible:
            plan.changes.append(registration)
        case .unknown:
            plan.changes.append(registration)
            let reason = "the registry can check the schema of \(subject) only after the changes before it"
            plan.warnings.append(Plan.Warning(line: schema.line, reason: reason))
        case .refused(let cause):
            let reason = "the registry refuses the schema of \(subject): \(cause)"
            plan.obstacles.append(Plan.Obstacle(line: schema.line, reason: reason))
        }
    }
}
