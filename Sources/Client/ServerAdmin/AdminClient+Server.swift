import MartletAdminCore

extension AdminClient {
    public var acls: AclAdmin { AclAdmin(client: client) }
    package var backup: BackupAdmin { BackupAdmin(client: client) }
    public var mirrors: MirrorAdmin { MirrorAdmin(client: client) }
    public var survey: SourceSurvey { SourceSurvey(client: client) }
    public var users: UserAdmin { UserAdmin(client: client) }
}
