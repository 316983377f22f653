/// The member epochs that have a special meaning in a heartbeat.
enum MemberEpoch {
    static let join: Int32 = 0
    static let leave: Int32 = -1
    /// A static member leaves and is expected back. It keeps this epoch meanwhile.
    static let away: Int32 = -2
}
