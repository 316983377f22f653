import MartletCollections

/// A round-robin queue of jobs by user. Each user has at most one running job.
struct FairQueue<User: Hashable, Job> {
    /// The waiting jobs of each user that has any, or has not been released.
    private var waiting: [User: Deque<Job>] = [:]
    /// The users whose next job may start, in the order of their turns.
    private var turns = Deque<User>()

    mutating func add(_ job: Job, of user: User) {
        if waiting[user] == nil { turns.append(user) }
        waiting[user, default: Deque()].append(job)
    }

    /// Removes the oldest job of the next user, which is then skipped until `release`.
    mutating func next() -> (user: User, job: Job)? {
        guard let user = turns.popFirst() else { return nil }
        guard let job = waiting[user]?.popFirst() else { return nil }
        return (user, job)
    }

    /// Lets the user's next job start, after one of each other waiting user.
    mutating func release(_ user: User) {
        if waiting[user]?.isEmpty == false { turns.append(user) } else { waiting[user] = nil }
    }

    var waitingJobs: [Job] { Array(waiting.values.joined()) }
}
