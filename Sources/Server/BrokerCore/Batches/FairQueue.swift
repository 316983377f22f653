import MartletCollections

/// Jobs of several users, who take turns. A user has at most one job under way, however many of them wait.
struct FairQueue<User: Hashable, Job> {
    /// The waiting jobs of each user who has any, or who has not been released.
    private var waiting: [User: Deque<Job>] = [:]
    /// The users whose next job may start, in the order of their turns.
    private var turns = Deque<User>()

    mutating func add(_ job: Job, of user: User) {
        if waiting[user] == nil { turns.append(user) }
        waiting[user, default: Deque()].append(job)
    }

    /// Takes the oldest job of the user whose turn it is. That user has no further turn before `release`.
    mutating func next() -> (user: User, job: Job)? {
        guard let user = turns.popFirst(), let job = waiting[user]?.popFirst() else { return nil }
        return (user, job)
    }

    /// The user's next job may start, after one of each other user who waits.
    mutating func release(_ user: User) {
        if waiting[user]?.isEmpty == false { turns.append(user) } else { waiting[user] = nil }
    }

    var waitingJobs: [Job] { Array(waiting.values.joined()) }
}
