import MartletAuthorization
import MartletBytes
import MartletMetadata
import Testing

@testable import MartletDeclarations

/// Users, ACLs and quotas.
struct AccessPlanTests {
    private var declarations = Declarations()
    private var cluster = ClusterState()

    init() {
        cluster.caller = .user("ops")
        cluster.authorizer = Authorizer(AclsImage([rule("ops", .all, on: .cluster)]))
    }

    private func rule(
        _ user: String, _ operation: AclOperation, on resource: Resource = .topic("orders"),
        _ permission: AclPermission = .allow, host: Name = "*"
    ) -> AclBinding {
        AclBinding(permission, .user(user), operation, ResourcePattern(resource.type, resource.name), host: host)
    }

    private mutating func store(_ rules: AclBinding...) {
        for rule in rules { cluster.authorizer.acls.apply(AclRecord(rule)) }
    }

    private mutating func declare(_ presence: Presence, _ rules: AclBinding...) {
        declarations.acls.append(AclDeclaration(line: 1, presence: presence, rules: Set(rules)))
    }

    private mutating func declare(_ presence: Presence, user: Name) {
        let password = presence == .present ? UserDeclaration.PasswordSource.environment(variable: "P") : nil
        declarations.users.append(UserDeclaration(line: 1, name: user, password: password))
    }

    private func plan(prunes: Bool = false) -> Plan { Plan(for: declarations, in: cluster, prunes: prunes) }

    @Test mutating func onlyAPasswordThatIsKnownToBeTheSameIsNotSet() {
        cluster.users = ["a": .same, "b": .different, "c": .unknown, "d": .incomplete]
        for user in ["a", "b", "c", "d", "e"] { declare(.present, user: Name(user)) }
        let expected: [Change.Action] = [
            .setPassword(user: "b", stored: .different), .setPassword(user: "c", stored: .unknown),
            .setPassword(user: "d", stored: .incomplete), .setPassword(user: "e", stored: nil),
        ]
        #expect(plan().changes.map(\.action) == expected)
    }

    @Test(arguments: [
        ["0:0:0:0:0:0:0:1", "::1", "::1/128"], ["10.0.0.7", "::ffff:10.0.0.7", "10.0.0.7/32"],
        ["10.0.0.0/8", "10.1.2.3/8"], ["2001:db8::/32", "2001:DB8:0::1/32"], ["::/0", "::1/0"],
    ])
    mutating func anAbsentRuleIsRemovedInEachSpelling(hosts: [String]) {
        let spellings = hosts.map { rule("eve", .read, host: Name($0)) }
        for spelling in spellings { store(spelling) }
        store(rule("eve", .read, host: "10.0.0.0/9"))
        declare(.absent, spellings[0])
        #expect(plan().changes.map(\.action) == spellings.sorted().map(Change.Action.removeRule))
    }

    @Test mutating func pruningRemovesWhatTheFileHasSetForAPrincipalThatItNoLongerNames() {
        let former = rule("eve", .read)
        let denial = rule("eve", .read, on: .topic("cards"), .deny)
        let ofOtherFile = rule("eve", .write)
        store(former, denial, ofOtherFile, rule("eve", .describe))
        let client = ClientQuotaEntity([.init(kind: .clientId, name: "export")])
        cluster.quotas[client] = ["producer_byte_rate": 1, "consumer_byte_rate": 2]
        cluster.owners = [
            .acl(former): ["/shop.yaml"], .acl(denial): ["/shop.yaml"], .acl(ofOtherFile): ["/other.yaml"],
            .quota(client, key: "producer_byte_rate"): ["/shop.yaml"],
        ]
        #expect(plan(prunes: true) == Plan())
        declarations.owner = "/shop.yaml"
        #expect(plan().changes.isEmpty && plan().leftovers.count == 3)
        let removal = Edit<Double>(name: "producer_byte_rate", old: 1, new: nil)
        #expect(plan(prunes: true).changes.map(\.action) == [.alterQuota(client, [removal]), .removeRule(former)])
        #expect(plan(prunes: true).leftovers == [.rule(denial)])
    }

    @Test mutating func aDeclaredRuleThatExistsIsClaimedWithoutAChange() {
        let declared = rule("eve", .read)
        store(declared)
        declare(.present, declared)
        declarations.owner = "/new/shop.yaml"
        #expect(plan().claims.isEmpty)
        cluster.owners = [.acl(declared): ["/old/shop.yaml"]]
        #expect(plan().changes.isEmpty && plan().claims.map(\.action) == [.addRule(declared)])
        #expect(plan(prunes: true).warnings.contains { $0.reason.contains("/old/shop.yaml") })
        cluster.owners = [.acl(declared): ["/new/shop.yaml"]]
        #expect(plan().claims.isEmpty)
    }

    @Test(arguments: [false, true])
    mutating func pruningOnlyGivesUpWhatAnotherFileHasToo(namesUser: Bool) {
        let grant = rule("eve", .read)
        let entity = ClientQuotaEntity([.init(kind: .user, name: "eve")])
        let limit = MirroredRule.quota(entity, key: "producer_byte_rate")
        store(grant)
        cluster.quotas[entity] = ["producer_byte_rate": 1]
        cluster.users = ["eve": .same]
        if namesUser { declare(.present, user: "eve") }
        declarations.owner = "/shop.yaml"
        cluster.owners = [.acl(grant): ["/other.yaml", "/shop.yaml"], limit: ["/other.yaml", "/shop.yaml"]]
        let edit = Edit<Double>(name: "producer_byte_rate", old: 1, new: nil)
        let removals: [Change.Action] = [.alterQuota(entity, [edit]), .removeRule(grant)]
        #expect(plan(prunes: true).changes.isEmpty && plan(prunes: true).claims.map(\.action) == removals)
        #expect(plan(prunes: true).warnings.count { $0.reason.contains("declared by /other.yaml") } == 2)

        declarations.formerOwners = ["/other.yaml"]
        #expect(plan(prunes: true).changes.map(\.action) == removals && plan(prunes: true).claims.isEmpty)
    }

    @Test mutating func anAbsentUserTakesItsGrantsAlong() {
        let grant = rule("eve", .read)
        let declared = rule("eve", .write)
        store(grant, declared, rule("eve", .read, on: .topic("cards"), .deny))
        declare(.present, declared)
        declare(.absent, user: "eve")
        #expect(plan().changes.isEmpty)
        cluster.users = ["eve": .unknown]
        #expect(plan().changes.map(\.action) == [.removeRule(grant), .deleteUser("eve")])
    }

    @Test mutating func anAbsentQuotaIsRemovedInEachSpelling() {
        let stored = ClientQuotaEntity([.init(kind: .address, name: "0:0:0:0:0:0:0:1")])
        let declared = ClientQuotaEntity([.init(kind: .address, name: "::1")])
        cluster.quotas[stored] = ["connection_creation_rate": 1]
        declarations.quotas = [QuotaDeclaration(line: 1, entity: declared, presence: .absent, limits: [:])]
        let removal = Edit<Double>(name: "connection_creation_rate", old: 1, new: nil)
        #expect(plan().changes.map(\.action) == [.alterQuota(stored, [removal])])
    }

    @Test mutating func aMisspeltAbsentThingIsRefusedUnlessItExists() {
        let misspelt = [rule("eve, mallory", .read), rule("eve", .read, on: .topic("a, b"))]
        for each in misspelt { declare(.absent, each) }
        declare(.absent, rule("gone", .read))
        declare(.absent, user: "eve ")
        #expect(plan().obstacles.count == 3)
        store(misspelt[0], misspelt[1])
        cluster.users["eve "] = .unknown
        #expect(plan().obstacles.isEmpty)
    }

    @Test mutating func whatHasNoEffectIsWarnedOf() {
        cluster.authorizer = Authorizer(cluster.authorizer.acls, superUsers: "User:root")
        cluster.userNames = ["eve", "root"]
        cluster.mirrored = [.acl(rule("bob", .read))]
        store(rule("ann", .all, host: "::1"), rule("bob", .read))
        declare(.absent, rule("ann", .read), rule("bob", .read))
        declare(.present, rule("root", .read, .deny), rule("Eve", .read, .deny), rule("eve", .read, .deny))
        let reasons = plan().warnings.map(\.reason)
        let expected = ["User:ann still has access", "a mirror may add", "no denial applies", "there is no user 'Eve'"]
        #expect(reasons.elementsEqual(expected) { $0.hasPrefix($1) }, "\(reasons)")
    }

    @Test mutating func whatStaysAndReadsLikeAnAbsentThingIsWarnedOf() {
        cluster.userNames = ["eve"]
        store(rule("eve", .read), rule("jos\u{E9}", .read), rule("bob", .read, on: .group("a*")), rule("ann", .read))
        declare(.absent, rule("Eve", .read), rule("jose\u{301}", .read), rule("Ann", .read))
        declare(.absent, AclBinding(.allow, .user("bob"), .read, ResourcePattern(.group, "a", .prefixed)))
        declare(.absent, user: "Eve")
        declare(.present, rule("ann", .read))
        let expected = [
            "a similar rule with a literal pattern stays: allow User:bob to read group a*",
            "a similar rule with a literal pattern stays: allow User:eve to read topic orders",
            "a similar rule with a literal pattern stays: allow User:jos\u{E9} to read topic orders",
            "a user with a similar name stays: eve",
        ]
        #expect(plan().warnings.map(\.reason) == expected)
    }

    @Test mutating func aRunThatStopsHalfwayOpensNothing() {
        let grant = rule("shop", .read)
        let denial = rule("shop", .write, .deny)
        let oldGrant = rule("old", .all)
        let oldDenial = rule("old", .read, .deny)
        store(oldGrant, oldDenial)
        cluster.topics["old"] = ClusterState.Topic(partitionCount: 1, replicationFactor: 1)
        declarations.topics = [TopicDeclaration(line: 1, name: "old", presence: .absent)]
        declare(.present, user: "shop")
        declare(.absent, oldDenial, oldGrant)
        declare(.present, grant)
        declare(.present, denial, grant)
        let expected: [Change.Action] = [
            .addRule(denial), .addRule(grant), .setPassword(user: "shop", stored: nil), .removeRule(oldGrant),
            .removeRule(oldDenial), .deleteTopic("old"),
        ]
        #expect(plan().changes.map(\.action) == expected)
    }

    @Test mutating func pruningRemovesOnlyTheOtherGrantsOfThoseWhoAreDeclared() {
        let kept = [rule("ops", .all, on: .cluster), rule("shop", .delete, .deny)]
        store(rule("shop", .read), rule("shop", .write), rule("ops", .read), rule("stranger", .read), kept[1])
        declare(.present, rule("shop", .read), rule("ops", .read))
        #expect(plan().changes.isEmpty)
        #expect(plan(prunes: true).changes.map(\.action) == [.removeRule(rule("shop", .write))])
        #expect(plan(prunes: true).leftovers == kept.sorted().map(Plan.Leftover.rule))
    }

    @Test mutating func pruningRemovesTheLastGrant() {
        let grants = [rule("ann", .read), rule("eve", .read), rule("gone", .read)]
        store(grants[0], grants[1], grants[2], rule("eve", .write, .deny))
        declare(.present, user: "ann")
        cluster.users["ann"] = .same
        declare(.present, rule("eve", .write, .deny))
        declare(.absent, rule("gone", .write))
        #expect(plan().changes.isEmpty)
        #expect(plan(prunes: true).changes.map(\.action) == [.removeRule(grants[0]), .removeRule(grants[1])])
    }

    @Test mutating func pruningRemovesTheQuotasThatADeclaredUserHasBesides() {
        let own = ClientQuotaEntity([.init(kind: .user, name: "ann")])
        let ofClient = ClientQuotaEntity([.init(kind: .user, name: "ann"), .init(kind: .clientId, name: "c")])
        let ofAll = ClientQuotaEntity([.init(kind: .user, name: nil)])
        cluster.quotas = [own: ["a": 1], ofClient: ["a": 1], ofAll: ["a": 1]]
        declare(.present, user: "ann")
        cluster.users["ann"] = .same
        #expect(plan().changes.isEmpty)
        let removal = [Edit<Double>(name: "a", old: 1, new: nil)]
        #expect(
            plan(prunes: true).changes.map(\.action) == [.alterQuota(own, removal), .alterQuota(ofClient, removal)])
    }

    @Test mutating func aRotationIsBegunAndEndedOnlyOnRequest() {
        cluster.users = ["begun": .different, "kept": .same, "ended": .same, "left": .same, "over": .same]
        cluster.rotatingUsers = ["kept", "ended", "left"]
        let wishes: [(Name, UserDeclaration.PreviousPassword?)] = [
            ("begun", .keep), ("kept", .keep), ("ended", .retire), ("left", nil), ("over", .retire),
        ]
        for (user, wish) in wishes {
            declare(.present, user: user)
            declarations.users[declarations.users.count - 1].previousPassword = wish
        }
        let expected: [Change.Action] = [.rotatePassword(user: "begun"), .retirePassword(user: "ended")]
        #expect(plan(prunes: true).changes.map(\.action) == expected)
    }

    @Test mutating func pruningOpensNoResourceToEverybody() {
        cluster.authorizer = Authorizer(AclsImage(), superUsers: "User:ops", allowsUnguarded: true)
        store(rule("hr", .read), rule("hr", .read, on: .topic("salaries")))
        declare(.present, rule("hr", .read))
        #expect(plan().obstacles.isEmpty)
        #expect(plan(prunes: true).obstacles.count == 1)
        store(rule("payroll", .read, on: .topic("salaries")))
        #expect(plan(prunes: true).obstacles.isEmpty)
    }

    @Test mutating func narrowingAPrefixOpensNoResourceToEverybody() {
        cluster.authorizer = Authorizer(AclsImage(), superUsers: "User:ops", allowsUnguarded: true)
        store(AclBinding(.allow, .user("hr"), .read, ResourcePattern(.topic, "orders", .prefixed)))
        declare(.present, rule("hr", .read, on: .topic("orders")))
        #expect(plan(prunes: true).obstacles.count == 1)
    }

    @Test mutating func pruningAssumesTheWorstOfSettingsThatCannotBeRead() {
        store(rule("hr", .read), rule("hr", .read, on: .topic("salaries")))
        declare(.present, rule("hr", .read))
        #expect(plan(prunes: true).obstacles.isEmpty)
        cluster.knowsAuthorizerSettings = false
        #expect(plan(prunes: true).obstacles.count == 1)
    }

    @Test(arguments: Presence.allCases) mutating func theCallersLoginStays(presence: Presence) {
        cluster.users["ops"] = .different
        declare(presence, user: "ops")
        #expect(plan().obstacles.count == 1)
        cluster.caller = .user("another")
        #expect(plan().obstacles.isEmpty)
    }

    @Test mutating func theCallersRulesStay() {
        declare(.absent, rule("ops", .all, on: .cluster))
        #expect(plan().obstacles.count == 1)
        cluster.caller = nil
        #expect(plan().obstacles.count == 1)
        cluster.caller = .user("another")
        #expect(plan().obstacles.isEmpty)
    }

    @Test mutating func aDenialForEverybodyMustNotShutTheCallerOut() {
        declare(.present, rule("*", .describe, on: .cluster, .deny, host: "10.0.0.1"))
        #expect(plan().obstacles.count == 1)
        cluster.authorizer = Authorizer(AclsImage(), superUsers: "User:ops")
        #expect(plan().obstacles.isEmpty)
    }

    @Test mutating func theFirstRuleOfAnOpenClusterMustBeTheCallers() {
        cluster.authorizer = Authorizer(AclsImage(), allowsUnguarded: true)
        declare(.present, rule("monitor", .describe, on: .cluster))
        #expect(plan().obstacles.count == 1)
        declare(.present, rule("ops", .all, on: .cluster))
        #expect(plan().obstacles.isEmpty)
        #expect(plan().changes.first?.action == .addRule(rule("ops", .all, on: .cluster)))
    }

    @Test mutating func whatTheBrokersCannotValidateIsPredicted() {
        declare(.present, rule("shop", .read, on: .subject("s")))
        #expect(plan().obstacles.isEmpty)
        cluster.mayAlterCluster = false
        cluster.hasSubjectAcls = false
        #expect(plan().obstacles.count == 2)
    }

    @Test mutating func whatAMirrorHasBroughtIsSetAgain() {
        let entity = ClientQuotaEntity([.init(kind: .user, name: "shop")])
        cluster.quotas[entity] = ["a": 1]
        declarations.quotas = [QuotaDeclaration(line: 1, entity: entity, presence: .present, limits: ["a": 1])]
        store(rule("shop", .read))
        declare(.present, rule("shop", .read))
        #expect(plan().changes.isEmpty)
        cluster.mirrored = [.acl(rule("shop", .read)), .quota(entity, key: "a")]
        #expect(plan().changes.count == 2)
    }

    @Test mutating func limitsAreRemovedOnlyOnRequest() {
        let entity = ClientQuotaEntity([.init(kind: .user, name: "shop")])
        cluster.quotas[entity] = ["a": 1, "b": 2]
        declarations.quotas = [QuotaDeclaration(line: 1, entity: entity, presence: .present, limits: ["a": 1])]
        #expect(plan().changes.isEmpty)
        #expect(plan().leftovers == [.limit(entity, name: "b", value: 2)])
        #expect(plan(prunes: true).changes.map(\.action) == [.alterQuota(entity, [Edit(name: "b", old: 2, new: nil)])])
        declarations.quotas = [QuotaDeclaration(line: 1, entity: entity, presence: .absent, limits: [:])]
        #expect(plan().risks == [.deletion])
    }
}
